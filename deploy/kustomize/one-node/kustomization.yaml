# The manifests for a single node.
#
#   kubectl apply -k deploy/kustomize/one-node    instead of: kubectl apply -f deploy/kubernetes/
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../kubernetes]
components: [../components/one-node]
