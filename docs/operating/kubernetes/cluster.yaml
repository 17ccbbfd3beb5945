# A three-node cluster for the service "orders". Replace that name and the image with your own.
# Keep --required-contact-points equal to the initial number of replicas.
#
# Create a different secret in each namespace. Pod addresses are reused, and the secret and the cluster name
# keep a pod of another namespace from joining. Pods do not start until the secret exists.
#
#   kubectl create secret generic orders-cluster --from-literal=secret=$(openssl rand -hex 32)
#   kubectl apply -f cluster.yaml
#   kubectl exec orders-0 -- skein members
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders
  labels: { app.kubernetes.io/name: orders }
---
# Permissions for discovery and for the Lease arbiter.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orders-discovery
  labels: { app.kubernetes.io/name: orders }
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # For a service that uses kubernetesLease({ name: 'orders' }). RBAC cannot restrict "create" by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [orders, orders.downing]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orders-discovery
  labels: { app.kubernetes.io/name: orders }
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: orders-discovery
subjects:
  - kind: ServiceAccount
    name: orders
---
# A headless service for discovery. Create a second service for your application's traffic.
apiVersion: v1
kind: Service
metadata:
  name: orders
  labels: { app.kubernetes.io/name: orders }
spec:
  clusterIP: None
  # A node becomes ready only after it has joined, so unready pods must be discoverable.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: orders }
  ports:
    - name: cluster
      port: 7355
      targetPort: cluster
    - name: management
      port: 7626
      targetPort: management
---
# A drain evicts one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
  labels: { app.kubernetes.io/name: orders }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: orders }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  labels: { app.kubernetes.io/name: orders }
spec:
  serviceName: orders
  replicas: 3
  # An ordered start would deadlock: the first pod cannot become ready without the others.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: orders }
  template:
    metadata:
      labels: { app.kubernetes.io/name: orders }
    spec:
      serviceAccountName: orders
      # Covers preStop plus a graceful leave, which takes at most 30 s.
      terminationGracePeriodSeconds: 45
      # Spread the pods, so that a majority survives the loss of one machine.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: orders }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: node
          image: skein:0.10.0
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            # The node stores its last known members here, for a container restart.
            - name: XDG_STATE_HOME
              value: /tmp
          args:
            - agent
            - --cluster=orders.$(POD_NAMESPACE)
            # A replacement pod has the same name, so it replaces the old member even at a new address.
            - --node-id=$(POD_NAME)
            # Listens on IPv4 and IPv6. If the kernel has IPv6 disabled, replace [::] with 0.0.0.0.
            - --listen=[::]:7355
            - --advertise=[$(POD_IP)]:7355
            - --management=[::]:7626
            - --discovery=kubernetes:orders
            - --required-contact-points=3
            - --secret-file=/etc/skein/cluster/secret
            - --json
          ports:
            - name: cluster
              containerPort: 7355
            - name: management
              containerPort: 7626
          # Startup and liveness check only the process, because a restart cannot fix unreachable peers.
          # Readiness checks cluster membership.
          startupProbe:
            httpGet: { path: /health/alive, port: management }
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /health/alive, port: management }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: management }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Keep serving until proxies have stopped routing to this pod. Requires Kubernetes 1.30.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          # No CPU limit: throttling delays every call that the pod serves or replicates.
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            - name: secret
              mountPath: /etc/skein/cluster
              readOnly: true
      volumes:
        # Holds the last known members, and the control socket that commands such as "skein members" use.
        - name: tmp
          emptyDir: { medium: Memory, sizeLimit: 16Mi }
        - name: secret
          secret: { secretName: orders-cluster }
