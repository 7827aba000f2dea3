# For a first try, as with kind or minikube: all pods fit one node of 2 CPUs and 4 GiB. The loss of that node loses the cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replicas:
  - { name: data-plane, count: 1 }
  - { name: worker, count: 1 }
patches:
  - target: { kind: StatefulSet, name: control-plane }
    patch: |
      - { op: remove, path: /spec/template/spec/affinity }
      - { op: replace, path: /spec/template/spec/initContainers/0/resources/requests, value: { cpu: 50m, memory: 64Mi } }
      - { op: replace, path: /spec/template/spec/containers/0/resources/requests, value: { cpu: 100m, memory: 192Mi } }
  - target: { kind: StatefulSet, name: data-plane|worker }
    patch: |
      - { op: remove, path: /spec/template/spec/topologySpreadConstraints }
      - { op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 100m }
