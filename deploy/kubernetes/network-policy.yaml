# Allowed network traffic. Operators connect by port-forward, or need an extra rule for the ports of the `api` service.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nobody
  namespace: baton
spec:
  podSelector: {}
  policyTypes: [Ingress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: control-plane
  namespace: baton
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
  policyTypes: [Ingress]
  ingress:
    # Between replicas: NATS routes, forwarded API calls, artifacts.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
      ports: [{ port: 4222 }, { port: 6222 }, { port: 7100 }, { port: 7200 }]
    # NATS clients, and artifact downloads by workers.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
      ports: [{ port: 4222 }]
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
      ports: [{ port: 4222 }, { port: 7200 }]
    # Metrics, for Prometheus in the namespace `monitoring`. It needs a token and a client certificate.
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
      ports: [{ port: 7200 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: data-plane
  namespace: baton
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
  policyTypes: [Ingress]
  ingress:
    # Callers, from anywhere.
    - ports: [{ port: 8080 }, { port: 8443 }, { port: 8000 }]
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
      ports: [{ port: 8081 }]
    # Metrics, for Prometheus in the namespace `monitoring`.
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
      ports: [{ port: 7400 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: worker
  namespace: baton
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: worker }
  policyTypes: [Ingress]
  ingress:
    # Only data planes may call sandboxes, through the worker's TLS listener (entryPort).
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: data-plane }
      ports: [{ port: 7300 }]
    # Metrics, for Prometheus in the namespace `monitoring`.
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
      ports: [{ port: 7401 }]
