# The manifests without TLS.
#
#   kubectl apply -k deploy/kustomize/no-tls    instead of: kubectl apply -f deploy/kubernetes/
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../kubernetes]
components: [../components/no-tls]
