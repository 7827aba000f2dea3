# Kubernetes 1.29 or newer (the NATS servers are sidecars that outlive the replicas they serve). In this order:
#
#   npx baton generate kubernetes   once: writes secrets to .baton/kubernetes
#   kubectl apply -f deploy/kubernetes/namespace.yaml -f .baton/kubernetes/secrets.yaml -f .baton/kubernetes/certificates.yaml
#   kubectl apply -f deploy/kubernetes/bootstrap/                     once: creates the directories of the replicas
#   kubectl -n baton wait --for=condition=complete --timeout=5m job -l app.kubernetes.io/component=bootstrap
#   kubectl apply -f deploy/kubernetes/                               or -k deploy/kustomize/jails, or -k deploy/kustomize/no-tls
#
# The image is deploy/Containerfile built as baton:0.5.0; prefix the name with your registry. To connect from outside:
#
#   kubectl -n baton port-forward service/api 7100
#   export BATON_TOKEN=$(cat .baton/kubernetes/api-token) BATON_CERTS=.baton/kubernetes/clients/operator
#   npx baton --server 127.0.0.1:7100 status
#
# The secrets cover two data planes and two workers (for more, add --data-planes N --workers N). The stateful
# sets can be scaled up to those numbers.
apiVersion: v1
kind: Namespace
metadata:
  name: baton
  labels:
    app.kubernetes.io/name: baton
    pod-security.kubernetes.io/enforce: restricted
