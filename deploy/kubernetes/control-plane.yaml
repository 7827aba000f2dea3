# Three replicas, each on its own node and with a NATS server in its pod. Replica IDs are the pod names.
apiVersion: v1
kind: Service
metadata:
  name: control-plane
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  clusterIP: None
  # Replicas and NATS servers find each other by these names before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
  ports:
    - { name: grpc, port: 7100 }
    - { name: http, port: 7200 }
    - { name: nats, port: 4222 }
    - { name: route, port: 6222 }
---
# For operators: any replica that is up; followers forward to the leader.
apiVersion: v1
kind: Service
metadata:
  name: api
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  selector: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
  ports:
    - { name: grpc, port: 7100, targetPort: grpc }
    - { name: http, port: 7200, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: control-plane
  namespace: baton
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: control-plane
  namespace: baton
  labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
spec:
  serviceName: control-plane
  replicas: 3
  # A single replica has no quorum, so all pods start in parallel. Updates still replace them one at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
  template:
    metadata:
      labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 40
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # A sidecar: it starts before the replica, and keeps running while the replica transfers leadership at shutdown.
        - name: nats
          image: baton:0.13.0
          restartPolicy: Always
          # The monitoring port has no authentication, so it is open only on loopback, for the probes.
          command:
            - sh
            - -c
            - |
              printf 'include ../etc/nats/%s.conf\nhttp: "127.0.0.1:8222"\n' "$POD_NAME" >/tmp/nats.conf
              exec sh /opt/baton/deploy/run-nats.sh --config /tmp/nats.conf
          env:
            # Go does not read the container's memory limit, and lets its heap grow to twice the live data.
            - { name: GOMEMLIMIT, value: 768MiB }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          ports:
            - { name: nats, containerPort: 4222 }
            - { name: route, containerPort: 6222 }
          # It requests the index page, because /healthz fails without a JetStream leader, and waits for the disk.
          livenessProbe:
            exec: { command: [bash, /opt/baton/deploy/liveness.sh, '8222'] }
            periodSeconds: 5
            timeoutSeconds: 300
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          # Ready once its copy of the queue is current, so that a rollout never leaves the queue without a majority.
          readinessProbe:
            exec:
              command:
                - bash
                - -c
                - |
                  exec 3<>/dev/tcp/127.0.0.1/8222 && printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3
                  reply=$(cat <&3); echo "${reply##*$'\n'}"; [[ $reply == 'HTTP/1.0 200 '* ]]
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 1Gi }
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: nats, mountPath: /etc/nats, readOnly: true }
            - { name: nats-tls, mountPath: /etc/baton/tls/nats, readOnly: true }
            - { name: tmp, mountPath: /tmp, subPath: nats }
            # Queued calls. They share the replica's claim, because an existing StatefulSet cannot gain another.
            - { name: data, mountPath: /var/lib/baton, subPath: nats }
      containers:
        - name: control-plane
          image: baton:0.13.0
          # An empty replica rejoins the others. Only if all three are empty do they start a new cluster.
          args: [control-plane, --config, /etc/baton/control-plane.json, --bootstrap-if-new]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          ports:
            - { name: grpc, containerPort: 7100 }
            - { name: http, containerPort: 7200 }
          readinessProbe:
            httpGet: { path: '/readyz?joined', port: http, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
          # The replay of a long log is no hang.
          startupProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          # It needs neither a leader nor NATS. A hung process cannot handle SIGTERM, so it gets no grace period.
          livenessProbe:
            exec: { command: [bash, /opt/baton/deploy/liveness.sh, '7200'] }
            periodSeconds: 5
            timeoutSeconds: 300
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          resources:
            requests: { cpu: 250m, memory: 384Mi }
            limits: { memory: 2Gi }
          securityContext: *restricted
          volumeMounts:
            - {
                name: config,
                mountPath: /etc/baton/control-plane.json,
                subPathExpr: $(POD_NAME).json,
                readOnly: true,
              }
            - { name: tls, mountPath: /etc/baton/tls/control-plane, readOnly: true }
            - { name: keys, mountPath: /etc/baton/keys, readOnly: true }
            - { name: data, mountPath: /var/lib/baton }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          secret: { secretName: control-plane, defaultMode: 288 } # 0440
        - name: nats
          secret: { secretName: nats, defaultMode: 288 } # 0440
        # Certificates and the users of NATS are mounted as directories: a subPath would never get changed files.
        - name: nats-tls
          secret: { secretName: nats-tls, defaultMode: 288, optional: true }
        - name: tls
          secret: { secretName: control-plane-tls, defaultMode: 288, optional: true }
        - name: keys
          secret: { secretName: secrets-key, defaultMode: 288, optional: true }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: baton, app.kubernetes.io/component: control-plane }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
