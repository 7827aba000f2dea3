# The manifests with jails.
#
#   kubectl apply -k deploy/kustomize/jails    instead of: kubectl apply -f deploy/kubernetes/
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../kubernetes]
components: [../components/jails]
