# cluster.yaml with TLS. For another namespace, change "default" here and in certificates.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: default
resources: [cluster.yaml, certificates.yaml]
patches:
  - target: { kind: StatefulSet, name: orders }
    patch: |-
      - { op: test, path: /spec/template/spec/containers/0/args/4, value: '--advertise=[$(POD_IP)]:7355' }
      - { op: replace, path: /spec/template/spec/containers/0/args/4, value: '--advertise=$(POD_NAME).orders.default.svc:7355' }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-dir=/etc/skein/tls }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --management-tls }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --management-read-token-file=/etc/skein/read/token }
      - { op: add, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTPS }
      - { op: add, path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme, value: HTTPS }
      - { op: add, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTPS }
      - { op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: { name: tls, mountPath: /etc/skein/tls } }
      - { op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: { name: read, mountPath: /etc/skein/read } }
      - { op: add, path: /spec/template/spec/volumes/-, value: { name: tls, secret: { secretName: orders-tls } } }
      - { op: add, path: /spec/template/spec/volumes/-, value: { name: read, secret: { secretName: orders-read-token } } }
