# For secrets that were generated with --no-tls, or by a version without TLS.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: control-plane|data-plane }
    patch: |
      - { op: replace, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTP }
      - { op: replace, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTP }
  - target: { kind: Service, name: functions }
    patch: |
      - { op: replace, path: /spec/ports, value: [{ name: http, port: 80, targetPort: caller }] }
  # The worker has no TLS listener: each sandbox listens on its own port.
  - target: { kind: NetworkPolicy, name: worker }
    patch: |
      - { op: replace, path: /spec/ingress/0/ports, value: [{ port: 20000, endPort: 29999 }] }
