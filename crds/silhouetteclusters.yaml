# Generated from the types in operator/src/api by `make docs`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: silhouetteclusters.silhouette.dev
spec:
  group: silhouette.dev
  names:
    categories:
    - silhouette
    kind: SilhouetteCluster
    plural: silhouetteclusters
    shortNames:
    - slc
    singular: silhouettecluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Whether the cluster matches its spec.
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Why the cluster is Ready, or why not.
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - description: Desired number of voters.
      jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - description: Voters that see the leader, out of all voters.
      jsonPath: .status.quorum
      name: Quorum
      type: string
    - description: The share of each volume that rounds take.
      jsonPath: .status.full
      name: Full
      type: string
    - description: Pod of the leader.
      jsonPath: .status.leader
      name: Leader
      type: string
    - description: Silhouette version that the nodes run.
      jsonPath: .status.version
      name: Version
      type: string
    - description: The next step and the object that it changes.
      jsonPath: .status.next
      name: Next
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - description: Fresh, or the state of the list that needs attention most.
      jsonPath: .status.conditions[?(@.type=="ListsFresh")].reason
      name: Lists
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'A cluster of Silhouette nodes: private, fault-tolerant coordination in rounds.'
        properties:
          spec:
            description: The desired state of the cluster.
            properties:
              access:
                description: Access rules, which grant roles to the service accounts of pods. They need a `tls.mode` other than `Disabled`.
                items:
                  description: What the pods of a service account may do. An account with several rules has the rights of all those rules.
                  properties:
                    memory:
                      description: The former name of `storage`.
                      maxLength: 15
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                        rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                    openRounds:
                      description: |-
                        How many of these rounds may be open at a time. They get the same share of `rounds.limits.maxRounds`. Default: no
                        limit of their own.
                      format: int64
                      maximum: 1048576.0
                      minimum: 1.0
                      type: integer
                    role:
                      description: 'The role of the pods: `Reader`, `Worker`, `Publisher`, `Coordinator` or `Administrator`.'
                      enum:
                      - Reader
                      - Worker
                      - Publisher
                      - Coordinator
                      - Administrator
                      type: string
                    rounds:
                      description: 'Patterns of the rounds that the pods may use, such as `levels-*`. Default: all, unless there are `series`.'
                      items:
                        maxLength: 128
                        minLength: 1
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    series:
                      description: Names of the series that the pods may use, such as `blocklist`.
                      items:
                        maxLength: 107
                        minLength: 1
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    serviceAccount:
                      description: The service account of the pods.
                      properties:
                        name:
                          description: Name of the service account.
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: 'Namespace of the service account. Default: that of the SilhouetteCluster.'
                          maxLength: 63
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    storage:
                      description: 'The disk space that these rounds may take together on each node, such as `1Gi`. Default: no limit of their own.'
                      maxLength: 15
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                        rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                    worker:
                      description: |-
                        For `Worker`: the name under which a pod may publish. `{completion}` is its index in an indexed Job, `{job}`
                        the Job and `{pod}` the pod. `{any}` stands for any text, so with `w{any}` every pod may publish every part.
                      maxLength: 128
                      minLength: 1
                      type: string
                  required:
                  - role
                  - serviceAccount
                  type: object
                  x-kubernetes-validations:
                  - message: 'access: a rule has worker, the name to publish under, if its role is Worker and only then'
                    rule: (self.role == 'Worker') == has(self.worker)
                  - message: 'access: a rule with storage or memory needs rounds, the patterns of the rounds that share it'
                    rule: '!(has(self.storage) || has(self.memory)) || (has(self.rounds) && self.rounds.size() > 0) || (has(self.series) && self.series.size() > 0)'
                  - message: 'access: memory is the former name of storage; set only storage'
                    rule: '!(has(self.storage) && has(self.memory))'
                  - message: 'access: a rule with openRounds needs rounds or series'
                    rule: '!has(self.openRounds) || (has(self.rounds) && self.rounds.size() > 0) || (has(self.series) && self.series.size() > 0)'
                  - message: 'access: a rule of the role Publisher needs series, and cannot have rounds'
                    rule: self.role != 'Publisher' || (has(self.series) && self.series.size() > 0 && !has(self.rounds))
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              hibernated:
                description: |-
                  `true` stops all pods and keeps members and volumes. The cluster continues where it stopped once this is `false` or
                  removed.
                type: boolean
              image:
                description: The nodes' container image.
                properties:
                  name:
                    description: |-
                      The image with its tag or digest, such as `registry.example/silhouette:0.11.0`. A change restarts the pods
                      one at a time.
                    maxLength: 512
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: 'name a version: the image needs a tag other than ''latest'', or a digest, or nodes of one cluster could differ'
                      rule: self.matches('^[^ ]*/[^/ ]+[:@][^/ ]+$|^[^/ ]+[:@][^/ ]+$') && !self.endsWith(':latest')
                  pullPolicy:
                    default: IfNotPresent
                    description: When the image is pulled.
                    enum:
                    - IfNotPresent
                    - Always
                    - Never
                    type: string
                  pullSecrets:
                    description: Secrets for pulling the image.
                    items:
                      description: A Secret for pulling images.
                      properties:
                        name:
                          description: Name of the Secret, in the namespace of the SilhouetteCluster.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                required:
                - name
                type: object
              inheritedMetadata:
                description: |-
                  Labels and annotations for all objects of the cluster, including volume claims and running pods. A change
                  restarts no pod.
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Annotations, such as a cost centre or an exclusion from backups.
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - message: must have valid names, such as team or example.org/team
                      rule: self.all(name, !format.qualifiedName().validate(name).hasValue())
                    - message: must not have names by which the operator or Kubernetes manage pods and volumes, such as those of silhouette.dev
                      rule: self.all(name, name != 'controller-revision-hash' && !name.matches('^(silhouette[.]dev|(apps|statefulset|pv|volume|volume[.]beta)[.]kubernetes[.]io)/'))
                  labels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: a label's value may have only letters and digits, and '-', '_' or '.' between them
                        rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                    description: 'Labels, such as `team: graphs`. They do not replace the `app.kubernetes.io/` labels that the operator sets.'
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - message: must have valid names, such as team or example.org/team
                      rule: self.all(name, !format.qualifiedName().validate(name).hasValue())
                    - message: must not have names by which the operator or Kubernetes manage pods and volumes, such as those of silhouette.dev
                      rule: self.all(name, name != 'controller-revision-hash' && !name.matches('^(silhouette[.]dev|(apps|statefulset|pv|volume|volume[.]beta)[.]kubernetes[.]io)/'))
                type: object
              lists:
                description: Lists that Jobs download and publish on a schedule. Mirrors serve them all. Removing an entry keeps its data.
                items:
                  description: A list that a Job downloads and publishes on a schedule.
                  properties:
                    allow:
                      description: |-
                        Exceptions that remove false positives from the list, each written like a line of an allowlist. A bare name
                        exempts only itself, and `@@||name^` also exempts its subdomains. A change starts a Job at once. Anyone who can
                        read this resource or the Job's pod sees the exceptions.
                      items:
                        maxLength: 1024
                        minLength: 1
                        type: string
                      maxItems: 250
                      type: array
                      x-kubernetes-list-type: atomic
                    allowlists:
                      description: Files of exceptions, with lines like those of `allow`. If one of the files cannot be read, nothing is published.
                      items:
                        description: A file with keys to remove from the list.
                        properties:
                          column:
                            description: |-
                              For a table, the column that holds the entries. Use a column name from the header row, or a number starting at
                              1.
                            maxLength: 256
                            minLength: 1
                            type: string
                          secretName:
                            description: 'A Secret whose entry `headers` has headers for this download, one `Name: value` per line.'
                            maxLength: 253
                            minLength: 1
                            type: string
                          url:
                            description: The file's HTTP or HTTPS URL. Anyone who can read this resource or the Job's pod sees it.
                            maxLength: 2048
                            minLength: 1
                            type: string
                        required:
                        - url
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .url
                          message: url must begin with http:// or https://, and have no spaces
                          rule: '!has(self.url) || self.url.matches(''^https?://[^[:space:]]+$'')'
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                    args:
                      description: Further arguments of `silhouettectl series publish`, such as `--valid-for=2d`. They are passed as they are.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    column:
                      description: |-
                        For a table, the columns that hold the keys and the values, as `KEY` or `KEY,VALUE`. Use column names from the
                        header row, or numbers starting at 1.
                      maxLength: 256
                      minLength: 1
                      type: string
                    keys:
                      description: |-
                        The kind of the keys: `Domain`, `Host`, `Url`, `Ip`, `Hex` or `Text`. Setting it makes the list hashed.
                        Default: the list is not hashed, and keys are compared byte for byte.
                      enum:
                      - Domain
                      - Host
                      - Url
                      - Ip
                      - Hex
                      - Text
                      type: string
                    minKeys:
                      description: |-
                        Minimum number of keys. The Job refuses a file with fewer. Default: it refuses a file that is empty, has many
                        bad rows, or is less than half as long as a list in service with a hundred keys or more. If the nodes have lost
                        that list, `status.lists[].minKeys` applies.
                      format: int64
                      maximum: 1099511627776.0
                      minimum: 0.0
                      type: integer
                    name:
                      description: Name of the series, such as `blocklist`.
                      maxLength: 107
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must be the name of a series, such as blocklist, and not a pattern
                        rule: self.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$')
                    podTemplate:
                      description: |-
                        A partial `PodTemplateSpec`, merged over the Job's pod template, whose container is `silhouettectl`. The cluster's
                        `scheduling` and `podTemplate` do not apply to Jobs.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    public:
                      description: '`true` lets mirrors serve the list to anyone. Otherwise they serve it to the callers that `access` allows.'
                      type: boolean
                    publicDownloads:
                      description: |-
                        `true` also lets anyone download a public list from the mirrors. You pay for that traffic. A change replaces the
                        mirrors one at a time. Default: the public can only query.
                      type: boolean
                    publicKey:
                      description: |-
                        The public key that readers have. Jobs refuse a signing key that does not match it, so update this field when
                        you rotate the key. Default: Jobs accept only the key of the list in service.
                      maxLength: 256
                      type: string
                    resources:
                      description: 'Memory and CPU of the Job''s pod. Default: 2Gi and a request of 100m.'
                      properties:
                        cpu:
                          default: {}
                          description: CPU request and limit.
                          properties:
                            limit:
                              description: 'Maximum number of cores that the pod may use. Default: no limit.'
                              maxLength: 8
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: must be a number of cores, such as 2, 0.5 or 500m
                                rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                            request:
                              description: 'Cores that are reserved for the pod. Default: 100m, or the limit if there is one.'
                              maxLength: 8
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: must be a number of cores, such as 2, 0.5 or 500m
                                rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                          type: object
                          x-kubernetes-validations:
                          - message: resources.cpu.limit must not be less than resources.cpu.request
                            rule: '!has(self.limit) || !has(self.request) || (type(self.limit) != int && !isQuantity(self.limit)) || (type(self.request) != int && !isQuantity(self.request)) || (type(self.limit) == int ? quantity(''0'').add(int(self.limit)) : quantity(self.limit)).compareTo(type(self.request) == int ? quantity(''0'').add(int(self.request)) : quantity(self.request)) >= 0'
                        memory:
                          default: 2Gi
                          description: |-
                            Memory, used as both request and limit, at least 256Mi. With a lower request, Kubernetes could evict or kill the
                            pod under memory pressure.
                          maxLength: 15
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                            rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                          - message: resources.memory must be at least 256Mi
                            rule: '!isQuantity(self) || quantity(self).compareTo(quantity(''256Mi'')) >= 0'
                      type: object
                    schedule:
                      description: |-
                        When to publish the list again, as the schedule of a `CronJob`, such as `@hourly` or `*/15 * * * *`. Times are
                        in the time zone of the Kubernetes controller manager, and Sunday is 0.
                      maxLength: 128
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must have the five fields of cron, or be a word such as @hourly
                        rule: self.startsWith('@') || self.matches('^ *[^ ]+( +[^ ]+){4} *$')
                    secretName:
                      description: |-
                        A Secret whose entry `headers` has headers for the download, one `Name: value` per line. If `url` is not set, the
                        Secret has the entry `url`, and `headers` is optional.
                      maxLength: 253
                      minLength: 1
                      type: string
                    signingKeySecretName:
                      description: |-
                        A Secret whose entry `signing.key` is a key from `silhouettectl series keygen`. Only this list's Jobs mount it.
                        Default: the list is not signed.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sources:
                      description: |-
                        Files to combine into one list. Use this field instead of `url`, `column` and `secretName`. If one source fails,
                        nothing is published.
                      items:
                        description: One of the files that make up a list.
                        properties:
                          column:
                            description: |-
                              For a table, the columns that hold the keys and the values, as `KEY` or `KEY,VALUE`. Use column names from the
                              header row, or numbers starting at 1.
                            maxLength: 256
                            minLength: 1
                            type: string
                          secretName:
                            description: |-
                              A Secret whose entry `headers` has headers for this download, one `Name: value` per line. If `url` is not set, the
                              Secret has the entry `url`, and `headers` is optional.
                            maxLength: 253
                            minLength: 1
                            type: string
                          url:
                            description: |-
                              The file's HTTP or HTTPS URL. Anyone who can read this resource or the Job's pod sees it. If the URL contains an
                              API key, omit this field and put the URL into the entry `url` of the Secret `secretName`.
                            maxLength: 2048
                            minLength: 1
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .url
                          message: url must begin with http:// or https://, and have no spaces
                          rule: '!has(self.url) || self.url.matches(''^https?://[^[:space:]]+$'')'
                        - message: set url, or name a Secret with the entry url in secretName
                          rule: has(self.url) || has(self.secretName)
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    staleAfterSeconds:
                      description: 'How long after its last publication the list counts as stale. Default: as soon as an attempt fails.'
                      format: int64
                      maximum: 31536000.0
                      minimum: 10.0
                      type: integer
                    suspend:
                      description: |-
                        `true` stops a running Job and starts no other. Set it before a rollback, or the next Job will undo the
                        rollback.
                      type: boolean
                    url:
                      description: |-
                        The HTTP or HTTPS URL of the list's file. Anyone who can read this resource or the Job's pod sees it. If the URL
                        contains an API key, omit this field and put the URL into the entry `url` of the Secret `secretName`.
                      maxLength: 2048
                      minLength: 1
                      type: string
                  required:
                  - name
                  - schedule
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .url
                    message: url must begin with http:// or https://, and have no spaces
                    rule: '!has(self.url) || self.url.matches(''^https?://[^[:space:]]+$'')'
                  - message: set url, or name a Secret with the entry url in secretName, or set sources
                    rule: has(self.url) || has(self.secretName) || has(self.sources)
                  - message: with sources, set url, column and secretName in each source instead
                    rule: '!has(self.sources) || !(has(self.url) || has(self.column) || has(self.secretName))'
                  - fieldPath: .publicKey
                    message: publicKey must be the 64 hexadecimal digits that silhouettectl series keygen printed
                    rule: '!has(self.publicKey) || self.publicKey.matches(''^[0-9A-Fa-f]{64}$'')'
                  - message: publicKey needs signingKeySecretName
                    rule: '!has(self.publicKey) || has(self.signingKeySecretName)'
                  - message: 'publicDownloads needs public: true'
                    rule: '!has(self.publicDownloads) || !self.publicDownloads || (has(self.public) && self.public)'
                  - message: column and signingKeySecretName are for hashed lists, so they need keys
                    rule: has(self.keys) || !(has(self.column) || has(self.signingKeySecretName))
                  - message: sources, allowlists and allow are for hashed lists, so they need keys
                    rule: has(self.keys) || !(has(self.sources) || has(self.allowlists) || has(self.allow))
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              mirrors:
                description: 'Mirrors: pods that serve copies of chosen series and rounds from memory. They do not vote, and need no volume.'
                properties:
                  contactTimeoutSeconds:
                    description: |-
                      How long a mirror continues to serve while no node confirms its rounds and the revocations. Default: 60, and
                      one day for public series.
                    format: int64
                    maximum: 604800.0
                    minimum: 5.0
                    type: integer
                  names:
                    description: 'Additional host names and IP addresses in the certificate that the operator issues to mirrors. Default: none.'
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: mirrors.names must be host names and IP addresses, without ports
                      rule: self.all(name, name.matches('^[-*.:0-9A-Za-z]+$'))
                  origins:
                    description: |-
                      Origins of the pages that may make lookups on port 7604, such as `https://app.example`, or `*` for all. Default:
                      browsers get no answers.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: 'must be origins such as https://app.example: in lower case, without a path, a final slash or a default port'
                      rule: self.all(origin, origin == '*' || (origin.matches('^[a-z][-a-z]*://[]_.:0-9a-z[-]+$') && !origin.matches('^http:.*:80$|^https:.*:443$')))
                  podTemplate:
                    description: |-
                      A partial `PodTemplateSpec`, merged over the mirrors' pod template. The cluster's `scheduling` and `podTemplate` do
                      not apply to mirrors.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  publicSeries:
                    description: Names of the series to serve to anyone who reaches a mirror. The nodes still need credentials for them.
                    items:
                      maxLength: 107
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: must be names of series, such as blocklist, and not patterns
                      rule: self.all(name, name.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$'))
                  replicas:
                    description: |-
                      Number of mirrors. Default: the operator starts one mirror, and leaves scaling to an autoscaler or to
                      `kubectl scale deployment/NAME-mirror`.
                    format: int64
                    maximum: 1000.0
                    minimum: 0.0
                    type: integer
                  resources:
                    description: 'Memory and CPU of each mirror. Default: 2Gi and a request of 100m. An autoscaler measures CPU against the request.'
                    properties:
                      cpu:
                        default: {}
                        description: CPU request and limit.
                        properties:
                          limit:
                            description: 'Maximum number of cores that the pod may use. Default: no limit.'
                            maxLength: 8
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a number of cores, such as 2, 0.5 or 500m
                              rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                          request:
                            description: 'Cores that are reserved for the pod. Default: 100m, or the limit if there is one.'
                            maxLength: 8
                            x-kubernetes-int-or-string: true
                            x-kubernetes-validations:
                            - message: must be a number of cores, such as 2, 0.5 or 500m
                              rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                        type: object
                        x-kubernetes-validations:
                        - message: resources.cpu.limit must not be less than resources.cpu.request
                          rule: '!has(self.limit) || !has(self.request) || (type(self.limit) != int && !isQuantity(self.limit)) || (type(self.request) != int && !isQuantity(self.request)) || (type(self.limit) == int ? quantity(''0'').add(int(self.limit)) : quantity(self.limit)).compareTo(type(self.request) == int ? quantity(''0'').add(int(self.request)) : quantity(self.request)) >= 0'
                      memory:
                        default: 2Gi
                        description: |-
                          Memory, used as both request and limit, at least 256Mi. With a lower request, Kubernetes could evict or kill the
                          pod under memory pressure.
                        maxLength: 15
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                          rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                        - message: resources.memory must be at least 256Mi
                          rule: '!isQuantity(self) || quantity(self).compareTo(quantity(''256Mi'')) >= 0'
                    type: object
                  rounds:
                    description: Patterns of further rounds to serve to the callers that `access` allows, such as `levels-*`.
                    items:
                      maxLength: 128
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: must be patterns of round ids, such as levels-*
                      rule: self.all(pattern, pattern.matches('^[-_./*0-9A-Za-z]+$'))
                  secretName:
                    description: |-
                      A Secret with the mirrors' `tls.crt` and `tls.key`, from any issuer. Default: with `tls.mode: Managed`, the operator
                      issues a certificate for the names of the Service, and for `names`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  series:
                    description: Names of the series to serve to the callers that `access` allows.
                    items:
                      maxLength: 107
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: must be names of series, such as blocklist, and not patterns
                      rule: self.all(name, name.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$'))
                type: object
              monitoring:
                default:
                  logs:
                    level: Info
                  metrics:
                    discovery: Annotations
                description: Metrics, logs and traces.
                properties:
                  logs:
                    default:
                      level: Info
                    description: The nodes' logs, written to stderr as JSON.
                    properties:
                      level:
                        default: Info
                        description: |-
                          Minimum severity of log lines: `Error`, `Warn`, `Info` or `Debug`. A change restarts the pods one at a time;
                          `kubectl silhouette log-level` changes the level of running nodes.
                        enum:
                        - Error
                        - Warn
                        - Info
                        - Debug
                        type: string
                    type: object
                  metrics:
                    default:
                      discovery: Annotations
                    description: Metrics, which each node serves on port 7603.
                    properties:
                      discovery:
                        default: Annotations
                        description: |-
                          How Prometheus finds nodes and mirrors: by `prometheus.io/` annotations on the headless Service and the mirrors'
                          Service (`Annotations`), or by a mechanism that you configure (`None`).
                        enum:
                        - Annotations
                        - None
                        type: string
                    type: object
                  traces:
                    description: Traces. Without this section, nodes send no traces.
                    properties:
                      endpoint:
                        description: Endpoint to which nodes send traces (OTLP over gRPC), such as `http://collector.monitoring.svc:4317`.
                        maxLength: 512
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: monitoring.traces.endpoint must be a URL that begins with http:// or https://
                          rule: self.matches('^https?://[^ ]+$')
                    required:
                    - endpoint
                    type: object
                type: object
              network:
                description: Addresses of the Services and the nodes.
                properties:
                  advertisedAddress:
                    description: |-
                      The address that each node gives to clients, such as `{pod}.silhouette.example:7601`. Nodes forward calls to it
                      too, so pods must be able to reach it. Default: the pod's name in the headless Service. A change restarts the pods
                      one at a time.
                    maxLength: 200
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: network.advertisedAddress must be a host name with {pod} in it and a port, such as {pod}.silhouette.example:7601
                      rule: self.matches('^[-.a-z0-9]*[{]pod[}][-.a-z0-9]*:[0-9]{1,5}$')
                  ipFamilyPolicy:
                    description: |-
                      Whether Services and nodes use both IPv4 and IPv6. Default: `SingleStack`, the first family of the Kubernetes
                      cluster. A change restarts the pods one at a time.
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    type: string
                type: object
              networkPolicy:
                default:
                  mode: Managed
                description: Which pods may connect to the nodes.
                properties:
                  clients:
                    description: 'Pods that may publish and query (port 7601). Default: every pod of the Kubernetes cluster.'
                    items:
                      description: Pods that may connect.
                      properties:
                        namespaceSelector:
                          description: 'Selects namespaces by their labels. Default: the namespace of the SilhouetteCluster.'
                          properties:
                            matchExpressions:
                              description: Requirements that an object's labels must all meet.
                              items:
                                description: A requirement for one label.
                                properties:
                                  key:
                                    description: The label's name.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 63
                                      type: string
                                    maxItems: 16
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                                x-kubernetes-validations:
                                - message: the operators In and NotIn need values, and Exists and DoesNotExist take none
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                maxLength: 63
                                type: string
                              description: Labels that an object must have, with these values.
                              maxProperties: 32
                              type: object
                          type: object
                        podSelector:
                          description: 'Selects pods by their labels. Default: all pods of the selected namespaces.'
                          properties:
                            matchExpressions:
                              description: Requirements that an object's labels must all meet.
                              items:
                                description: A requirement for one label.
                                properties:
                                  key:
                                    description: The label's name.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 63
                                      type: string
                                    maxItems: 16
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                                x-kubernetes-validations:
                                - message: the operators In and NotIn need values, and Exists and DoesNotExist take none
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                maxLength: 63
                                type: string
                              description: Labels that an object must have, with these values.
                              maxProperties: 32
                              type: object
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: 'name whom you let in: podSelector, namespaceSelector or both'
                        rule: has(self.podSelector) || has(self.namespaceSelector)
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  metrics:
                    description: 'Pods that may read metrics (port 7603). Default: every pod of the Kubernetes cluster.'
                    items:
                      description: Pods that may connect.
                      properties:
                        namespaceSelector:
                          description: 'Selects namespaces by their labels. Default: the namespace of the SilhouetteCluster.'
                          properties:
                            matchExpressions:
                              description: Requirements that an object's labels must all meet.
                              items:
                                description: A requirement for one label.
                                properties:
                                  key:
                                    description: The label's name.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 63
                                      type: string
                                    maxItems: 16
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                                x-kubernetes-validations:
                                - message: the operators In and NotIn need values, and Exists and DoesNotExist take none
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                maxLength: 63
                                type: string
                              description: Labels that an object must have, with these values.
                              maxProperties: 32
                              type: object
                          type: object
                        podSelector:
                          description: 'Selects pods by their labels. Default: all pods of the selected namespaces.'
                          properties:
                            matchExpressions:
                              description: Requirements that an object's labels must all meet.
                              items:
                                description: A requirement for one label.
                                properties:
                                  key:
                                    description: The label's name.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 63
                                      type: string
                                    maxItems: 16
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                                x-kubernetes-validations:
                                - message: the operators In and NotIn need values, and Exists and DoesNotExist take none
                                  rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                maxLength: 63
                                type: string
                              description: Labels that an object must have, with these values.
                              maxProperties: 32
                              type: object
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: 'name whom you let in: podSelector, namespaceSelector or both'
                        rule: has(self.podSelector) || has(self.namespaceSelector)
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  mode:
                    default: Managed
                    description: 'Whether the operator manages a NetworkPolicy: `Managed`, or `Disabled` if you manage access yourself.'
                    enum:
                    - Managed
                    - Disabled
                    type: string
                  operatorNamespace:
                    description: 'Namespace from which pods with the operator''s label may connect. Default: the operator''s own.'
                    maxLength: 63
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'networkPolicy.clients and networkPolicy.metrics need networkPolicy.mode: Managed'
                  rule: self.mode == 'Managed' || ((!has(self.clients) || self.clients.size() == 0) && (!has(self.metrics) || self.metrics.size() == 0))
              okvs:
                default: {}
                description: How rounds are encoded.
                properties:
                  rehashIntervalSeconds:
                    description: 'How often each node hashes its encodings again, in memory and on disk, to detect corruption. Default: 3600.'
                    format: int64
                    maximum: 86400.0
                    minimum: 60.0
                    type: integer
                  threads:
                    description: |-
                      Threads that encode one round on each node. Default: one per core; never more than
                      `rounds.limits.encodingThreads`.
                    format: int64
                    maximum: 1024.0
                    minimum: 1.0
                    type: integer
                type: object
              pir:
                default: {}
                description: How private queries are answered.
                properties:
                  batchQueries:
                    description: 'Maximum number of queries of one round that are answered together, in one pass over its matrix. Default: 8.'
                    format: int64
                    maximum: 64.0
                    minimum: 1.0
                    type: integer
                  threads:
                    description: 'Threads that answer queries on each node. Default: one per core.'
                    format: int64
                    maximum: 1024.0
                    minimum: 1.0
                    type: integer
                  waitingQueries:
                    description: 'Maximum number of queries that wait for a thread on each node. Default: 1024.'
                    format: int64
                    maximum: 65536.0
                    minimum: 1.0
                    type: integer
                type: object
              podTemplate:
                description: |-
                  A partial `PodTemplateSpec` (`metadata` and `spec`), merged over the pod template that the operator generates.
                  Use it for settings that the other sections do not cover. If the result is not a valid pod, the condition
                  `Stalled` has the reason `InvalidPodTemplate`, and running pods are left as they are.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              replicas:
                default: 3
                description: |-
                  Number of voters: 1, 3 or 5. A cluster of 3 tolerates one failure, a cluster of 5 two; use 1 for evaluation
                  only.
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: 'replicas must be 1, 3 or 5: an even number survives no more failures than the odd one below it'
                  rule: self in [1, 3, 5]
              resources:
                default:
                  cpu: {}
                  memory: 2Gi
                description: Memory and CPU of each node.
                properties:
                  cpu:
                    default: {}
                    description: CPU request and limit.
                    properties:
                      limit:
                        description: 'Maximum number of cores that the pod may use. Default: no limit.'
                        maxLength: 8
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a number of cores, such as 2, 0.5 or 500m
                          rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                      request:
                        description: 'Cores that are reserved for the pod. Default: 100m, or the limit if there is one.'
                        maxLength: 8
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a number of cores, such as 2, 0.5 or 500m
                          rule: 'type(self) == int ? self >= 1 && self <= 9999 : self.matches(''^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$'')'
                    type: object
                    x-kubernetes-validations:
                    - message: resources.cpu.limit must not be less than resources.cpu.request
                      rule: '!has(self.limit) || !has(self.request) || (type(self.limit) != int && !isQuantity(self.limit)) || (type(self.request) != int && !isQuantity(self.request)) || (type(self.limit) == int ? quantity(''0'').add(int(self.limit)) : quantity(self.limit)).compareTo(type(self.request) == int ? quantity(''0'').add(int(self.request)) : quantity(self.request)) >= 0'
                  memory:
                    default: 2Gi
                    description: |-
                      Memory, used as both request and limit, at least 256Mi. With a lower request, Kubernetes could evict or kill the
                      pod under memory pressure.
                    maxLength: 15
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                      rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                    - message: resources.memory must be at least 256Mi
                      rule: '!isQuantity(self) || quantity(self).compareTo(quantity(''256Mi'')) >= 0'
                type: object
              rounds:
                default: {}
                description: Resources and limits of rounds.
                properties:
                  limits:
                    description: Limits that all members share. A change applies to new rounds; a field that is removed keeps its value.
                    properties:
                      encodingThreads:
                        description: 'Number of threads per encode that admission control assumes; members use no more. Default: 4.'
                        format: int64
                        maximum: 1024.0
                        minimum: 1.0
                        type: integer
                      maxBytesPerRound:
                        description: 'Maximum size of all pairs in a round, in bytes, including overhead. Default: 268435456.'
                        format: int64
                        maximum: 1099511627776.0
                        minimum: 1.0
                        type: integer
                      maxKeyBytes:
                        description: 'Maximum length of a key, in bytes. Default: 1024.'
                        format: int64
                        maximum: 1048576.0
                        minimum: 1.0
                        type: integer
                      maxOpenRounds:
                        description: 'Maximum number of rounds that accept pairs or are being encoded at the same time. Default: 1024.'
                        format: int64
                        maximum: 1048576.0
                        minimum: 1.0
                        type: integer
                      maxPairs:
                        description: 'Maximum number of pairs in a round. Default: 1048576.'
                        format: int64
                        maximum: 268435456.0
                        minimum: 1.0
                        type: integer
                      maxRounds:
                        description: 'Maximum number of rounds that are neither deleted nor expired. Default: 16384.'
                        format: int64
                        maximum: 1048576.0
                        minimum: 1.0
                        type: integer
                      maxValueBytes:
                        description: 'Maximum length of a value that a round may allow, in bytes. Default: 65535.'
                        format: int64
                        maximum: 65535.0
                        minimum: 1.0
                        type: integer
                      maxWorkers:
                        description: 'Maximum number of workers in a round. Default: 1024.'
                        format: int64
                        maximum: 1048576.0
                        minimum: 1.0
                        type: integer
                      retentionSeconds:
                        description: 'How long a round is kept if its creator sets no retention. Default: 86400 (one day).'
                        format: int64
                        maximum: 315360000.0
                        minimum: 1.0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: rounds.limits.maxOpenRounds must not be more than rounds.limits.maxRounds
                      rule: '!has(self.maxOpenRounds) || !has(self.maxRounds) || self.maxOpenRounds <= self.maxRounds'
                  maxBytes:
                    description: 'Memory that each node may use to encode and cache rounds, at most 80 % of `resources.memory`. Default: 70 %.'
                    maxLength: 15
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                      rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                type: object
              scheduling:
                default:
                  topology:
                  - key: kubernetes.io/hostname
                    whenUnsatisfiable: ScheduleAnyway
                description: Where the nodes' pods may run.
                properties:
                  affinity:
                    description: The pods' `Affinity`. If it is invalid, the condition `Stalled` has the reason `InvalidPodTemplate`.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  nodeSelector:
                    additionalProperties:
                      maxLength: 63
                      type: string
                    description: Labels that a Kubernetes node must have.
                    maxProperties: 32
                    type: object
                  priorityClassName:
                    description: Name of the pods' `PriorityClass`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  tolerations:
                    description: Taints of Kubernetes nodes that the pods tolerate.
                    items:
                      description: A taint that the pods tolerate.
                      properties:
                        effect:
                          description: The effect of a taint. A toleration without an effect matches all of them.
                          enum:
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                          type: string
                        key:
                          description: The taint's key. Without a key, `Exists` tolerates every taint.
                          maxLength: 317
                          minLength: 1
                          type: string
                        operator:
                          default: Equal
                          description: '`Equal` or `Exists`.'
                          enum:
                          - Equal
                          - Exists
                          type: string
                        tolerationSeconds:
                          description: 'How long a `NoExecute` taint is tolerated before the pod is evicted. Default: forever.'
                          format: int64
                          maximum: 315360000.0
                          minimum: 0.0
                          type: integer
                        value:
                          description: The taint's value, for `Equal`.
                          maxLength: 63
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: a toleration with operator Equal needs a key
                        rule: self.operator == 'Exists' || has(self.key)
                      - message: a toleration with operator Exists takes no value
                        rule: self.operator == 'Equal' || !has(self.value)
                      - message: 'tolerationSeconds needs effect: NoExecute'
                        rule: '!has(self.tolerationSeconds) || (has(self.effect) && self.effect == ''NoExecute'')'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  topology:
                    default:
                    - key: kubernetes.io/hostname
                      whenUnsatisfiable: ScheduleAnyway
                    description: Domains over which the pods are spread, such as zones. They are always spread over Kubernetes nodes, too.
                    items:
                      description: A topology domain over which the pods are spread evenly.
                      properties:
                        key:
                          description: Label of Kubernetes nodes whose values are the topology domains, such as `topology.kubernetes.io/zone`.
                          maxLength: 317
                          minLength: 1
                          type: string
                        minDomains:
                          description: |-
                            With `DoNotSchedule`: while fewer domains than this have a machine, no two pods share a domain, and the remaining
                            pods stay pending. Without it, the scheduler counts only the domains that have a machine at the moment. Do not add
                            it to a running cluster, since a pod whose volume is in the wrong domain could not start again.
                          format: int32
                          maximum: 100.0
                          minimum: 1.0
                          type: integer
                        whenUnsatisfiable:
                          default: ScheduleAnyway
                          description: 'What happens to a pod that cannot be spread evenly: `ScheduleAnyway` or `DoNotSchedule`.'
                          enum:
                          - ScheduleAnyway
                          - DoNotSchedule
                          type: string
                      required:
                      - key
                      type: object
                      x-kubernetes-validations:
                      - message: 'minDomains needs whenUnsatisfiable: DoNotSchedule'
                        rule: '!has(self.minDomains) || self.whenUnsatisfiable == ''DoNotSchedule'''
                    maxItems: 4
                    type: array
                    x-kubernetes-list-map-keys:
                    - key
                    x-kubernetes-list-type: map
                type: object
              security:
                description: The user and groups that the nodes run as.
                properties:
                  user:
                    description: |-
                      Who chooses the user and the groups of the pods. `Fixed` uses the ID 65532, which also applies if you omit this
                      section. Use `Platform` if the platform assigns IDs to each namespace.
                    enum:
                    - Fixed
                    - Platform
                    type: string
                required:
                - user
                type: object
              storage:
                description: Where each node keeps its data.
                properties:
                  onClusterDelete:
                    default: Retain
                    description: 'What happens to the volume claims and the CA when the resource is deleted: `Retain` or `Delete`.'
                    enum:
                    - Retain
                    - Delete
                    type: string
                  size:
                    description: |-
                      Size of each node's volume, at least 1Gi. It can be increased if the volumes' `StorageClass` allows expansion;
                      nodes keep running. Volumes never shrink, but you can undo an increase as long as no volume has grown.
                    maxLength: 15
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may have up to three decimals
                      rule: self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')
                    - message: storage.size must be at least 1Gi
                      rule: '!isQuantity(self) || quantity(self).compareTo(quantity(''1Gi'')) >= 0'
                  storageClassName:
                    description: |-
                      Name of the volumes' `StorageClass`. Default: the default class of the Kubernetes cluster. Changing it moves the
                      members to new volumes one at a time, which needs at least 3 replicas.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - size
                type: object
              tls:
                description: Encryption between clients, nodes and the operator.
                properties:
                  certificateTemplate:
                    description: 'For `CertManager`: changes to the Certificate that the operator creates, for issuers with a policy.'
                    properties:
                      commonName:
                        description: 'The common name of the subject. Default: none.'
                        maxLength: 64
                        minLength: 1
                        type: string
                      duration:
                        description: 'How long the certificate is valid, such as `24h`. Default: `2160h` (90 days).'
                        maxLength: 12
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: must be at least one hour, in hours and minutes, such as 24h or 1h30m
                          rule: self.matches('^([0-9]{1,5}[hm]){1,2}$') && duration(self) >= duration('1h')
                      omittedNames:
                        description: |-
                          Names that are not requested: `Loopback` (`localhost` and its addresses), `Short` (names without `.svc`),
                          `Wildcards` (each pod is named instead), `Services` (all names inside the Kubernetes cluster), and `URI` (nodes
                          then recognise each other by a host name).
                        items:
                          description: A kind of name in a certificate.
                          enum:
                          - Loopback
                          - Short
                          - Wildcards
                          - Services
                          - URI
                          type: string
                        maxItems: 5
                        type: array
                        x-kubernetes-list-type: set
                      privateKey:
                        description: The private key. Each renewal creates a new one.
                        properties:
                          algorithm:
                            description: '`ECDSA`, `RSA` or `Ed25519`. Default: `ECDSA`.'
                            enum:
                            - ECDSA
                            - RSA
                            - Ed25519
                            type: string
                          encoding:
                            description: 'Format of the key in the Secret: `PKCS1` or `PKCS8`. Default: that of cert-manager.'
                            enum:
                            - PKCS1
                            - PKCS8
                            type: string
                          size:
                            description: 'Size of the key in bits. Default: 256 for ECDSA, 2048 for RSA.'
                            format: int64
                            maximum: 4096.0
                            minimum: 256.0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                        - message: privateKey.size must be 256, 384 or 521 for ECDSA, and 2048, 3072 or 4096 for RSA; Ed25519 has none
                          rule: '!has(self.size) || (has(self.algorithm) && self.algorithm != ''ECDSA'' ? self.algorithm == ''RSA'' && self.size in [2048, 3072, 4096] : self.size in [256, 384, 521])'
                      renewBefore:
                        description: 'How long before its expiry the certificate is renewed, such as `8h`. Default: a third of its duration.'
                        maxLength: 12
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: must be at least five minutes, in hours and minutes, such as 8h or 30m
                          rule: self.matches('^([0-9]{1,5}[hm]){1,2}$') && duration(self) >= duration('5m')
                      secretTemplate:
                        description: Labels and annotations of the Secret that cert-manager creates.
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: Annotations of the Secret.
                            maxProperties: 32
                            type: object
                          labels:
                            additionalProperties:
                              maxLength: 63
                              type: string
                            description: Labels of the Secret.
                            maxProperties: 32
                            type: object
                        type: object
                      subject:
                        description: 'The subject, apart from its common name. Default: none.'
                        properties:
                          countries:
                            description: Countries (C).
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          localities:
                            description: Cities (L).
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          organizationalUnits:
                            description: Organisational units (OU).
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          organizations:
                            description: Organisations (O).
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          postalCodes:
                            description: Postal codes.
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          provinces:
                            description: States or provinces (ST).
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                          serialNumber:
                            description: The serial number of the subject, not that of the certificate.
                            maxLength: 64
                            minLength: 1
                            type: string
                          streetAddresses:
                            description: Street addresses.
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 8
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: tls.certificateTemplate.renewBefore must be shorter than its duration
                      rule: '!has(self.renewBefore) || !self.renewBefore.matches(''^([0-9]{1,5}[hm]){1,2}$'') || (has(self.duration) && !self.duration.matches(''^([0-9]{1,5}[hm]){1,2}$'')) || duration(self.renewBefore) < duration(has(self.duration) ? self.duration : ''2160h'')'
                  clientGraceSeconds:
                    description: |-
                      How long clients outside the Kubernetes cluster have to copy a new CA from the ConfigMap `NAME-trust`, before
                      the nodes switch to a certificate from that CA. Default: 604800 (a week).
                    format: int64
                    maximum: 2592000.0
                    minimum: 0.0
                    type: integer
                  clients:
                    description: |-
                      A second certificate, such as your company's, which nodes show to clients that ask for one of its hosts. Adding or
                      removing it restarts the pods one at a time.
                    properties:
                      secretName:
                        description: |-
                          A Secret in the namespace of the SilhouetteCluster, with `tls.crt` and `tls.key`. It needs only server
                          authentication, and its CA gets no rights in the cluster.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - secretName
                    type: object
                  issuerRef:
                    description: 'For `CertManager`: the issuer.'
                    properties:
                      group:
                        description: 'API group of the issuer. Default: `cert-manager.io`.'
                        maxLength: 253
                        minLength: 1
                        type: string
                      kind:
                        description: 'Kind of the issuer, such as `ClusterIssuer`. Default: `Issuer`, in the namespace of the SilhouetteCluster.'
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  mode:
                    description: |-
                      Who issues the nodes' certificate: `Managed`, `CertManager`, `Provided`, or `Disabled` for no encryption. There is
                      no default, so that running without encryption is a deliberate choice: anyone who can reach the pods can then
                      read published pairs and call the administrative API.
                    enum:
                    - Disabled
                    - Managed
                    - CertManager
                    - Provided
                    type: string
                  names:
                    description: |-
                      Additional host names and IP addresses by which clients reach the nodes. With `Provided`, a renewed certificate
                      must still have these names. By default, it must keep all names of the previous certificate.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: tls.names must be host names and IP addresses, without ports
                      rule: self.all(name, name.matches('^[-*.:0-9A-Za-z]+$'))
                  plaintext:
                    description: |-
                      Whether nodes also accept callers in plaintext and without credentials, who may do everything: `Refused`, or
                      `Accepted` while clients move to TLS. Default: `Refused`.
                    enum:
                    - Refused
                    - Accepted
                    type: string
                  revoked:
                    description: |-
                      Certificates and tokens that nodes refuse. Each item is the SHA-256 fingerprint of a certificate or of its
                      issuer, the id of a token, or `NAME@TIME` for all credentials issued to a holder until that time, such as
                      `graphs/worker@2026-01-31T12:00:00Z`.
                    items:
                      description: A certificate, a token, or all that a holder got until some time.
                      maxLength: 300
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must be the SHA-256 fingerprint of a certificate, the id of a token, or NAME@TIME with a time such as 2026-01-31T12:00:00Z
                        rule: self.matches('^(?i:[0-9a-f]{16}|[0-9a-f]{2}(:?[0-9a-f]{2}){31}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$') || self.matches('^[!-~]+@[0-9]{4}-(0[1-9]|1[0-2])-[0-3][0-9]T[0-2][0-9](:[0-5][0-9]){2}Z$')
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  secretName:
                    description: 'For `Provided`: a Secret in the namespace of the SilhouetteCluster, with `tls.crt`, `tls.key` and `ca.crt`.'
                    maxLength: 253
                    minLength: 1
                    type: string
                  trustMetadata:
                    description: |-
                      Labels and annotations for the ConfigMap `NAME-trust` alone, such as those of a tool that copies it to other
                      namespaces. `inheritedMetadata` would also mark the Secrets with private keys.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Annotations, such as a cost centre or an exclusion from backups.
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - message: must have valid names, such as team or example.org/team
                          rule: self.all(name, !format.qualifiedName().validate(name).hasValue())
                        - message: must not have names by which the operator or Kubernetes manage pods and volumes, such as those of silhouette.dev
                          rule: self.all(name, name != 'controller-revision-hash' && !name.matches('^(silhouette[.]dev|(apps|statefulset|pv|volume|volume[.]beta)[.]kubernetes[.]io)/'))
                      labels:
                        additionalProperties:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: a label's value may have only letters and digits, and '-', '_' or '.' between them
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        description: 'Labels, such as `team: graphs`. They do not replace the `app.kubernetes.io/` labels that the operator sets.'
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - message: must have valid names, such as team or example.org/team
                          rule: self.all(name, !format.qualifiedName().validate(name).hasValue())
                        - message: must not have names by which the operator or Kubernetes manage pods and volumes, such as those of silhouette.dev
                          rule: self.all(name, name != 'controller-revision-hash' && !name.matches('^(silhouette[.]dev|(apps|statefulset|pv|volume|volume[.]beta)[.]kubernetes[.]io)/'))
                    type: object
                required:
                - mode
                type: object
                x-kubernetes-validations:
                - message: 'tls.issuerRef belongs to tls.mode: CertManager, and is required there'
                  rule: (self.mode == 'CertManager') == has(self.issuerRef)
                - message: 'tls.secretName belongs to tls.mode: Provided, and is required there'
                  rule: (self.mode == 'Provided') == has(self.secretName)
                - message: 'tls.certificateTemplate belongs to tls.mode: CertManager'
                  rule: self.mode == 'CertManager' || !has(self.certificateTemplate)
                - message: tls.clients needs a tls.mode other than Disabled
                  rule: self.mode != 'Disabled' || !has(self.clients)
            required:
            - image
            - storage
            - tls
            type: object
            x-kubernetes-validations:
            - message: 'rounds.maxBytes must be at most 80 % of resources.memory: the rest is for the log, connections and the program'
              rule: '!has(self.rounds.maxBytes) || !isQuantity(self.rounds.maxBytes) || !isQuantity(self.resources.memory) || quantity(self.rounds.maxBytes).asApproximateFloat() <= quantity(self.resources.memory).asApproximateFloat() * 0.8'
            - message: 'access needs a tls.mode other than Disabled: without TLS every call is allowed'
              rule: self.tls.mode != 'Disabled' || !has(self.access) || self.access.size() == 0
            - message: 'mirrors.secretName needs TLS, and is required unless tls.mode is Managed: mirrors cannot share the nodes'' certificate'
              rule: '!has(self.mirrors) || self.tls.mode == ''Managed'' || has(self.mirrors.secretName) == (self.tls.mode != ''Disabled'')'
            - fieldPath: .mirrors
              message: 'say what the mirrors serve: lists, or mirrors.series, publicSeries or rounds'
              rule: '!has(self.mirrors) || (has(self.lists) && self.lists.size() > 0) || (has(self.mirrors.series) && self.mirrors.series.size() > 0) || (has(self.mirrors.publicSeries) && self.mirrors.publicSeries.size() > 0) || (has(self.mirrors.rounds) && self.mirrors.rounds.size() > 0)'
            - message: 'a public list needs mirrors, since nodes require credentials; add mirrors: {}'
              rule: has(self.mirrors) || !has(self.lists) || self.lists.all(list, !has(list.public) || !list.public)
            - message: 'rounds.limits.encodingThreads cannot be changed: the memory that rounds need depends on it'
              rule: '(has(self.rounds.limits) && has(self.rounds.limits.encodingThreads) ? self.rounds.limits.encodingThreads : 0) == (has(oldSelf.rounds.limits) && has(oldSelf.rounds.limits.encodingThreads) ? oldSelf.rounds.limits.encodingThreads : 0)'
          status:
            default:
              observedGeneration: -1
            description: The state that the operator observed. Until the operator has processed the resource, `observedGeneration` is -1.
            properties:
              clusterId:
                description: ID of the cluster whose data the nodes' disks hold, as last observed.
                type: string
              conditions:
                description: |-
                  The conditions `Ready`, `Reconciling`, `Stalled`, `Quorate`, `DataReady`, `Degraded` and `Encrypted`, and with
                  lists `ListsFresh`.
                items:
                  properties:
                    lastTransitionTime:
                      description: When the status last changed.
                      format: date-time
                      type: string
                    message:
                      description: Human-readable explanation.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: The generation of the spec that the condition describes.
                      format: int64
                      type: integer
                    reason:
                      description: Machine-readable reason.
                      maxLength: 1024
                      type: string
                    status:
                      description: Whether the condition is true.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition.
                      maxLength: 316
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              full:
                description: The share of `spec.storage.size` that rounds take, such as `12%`.
                type: string
              leader:
                description: The leader's pod.
                type: string
              lists:
                description: The lists that readers get, and what their Jobs have done.
                items:
                  description: The list in service, as the leader last described it, and what its Jobs have done.
                  properties:
                    cronJob:
                      description: Name of the list's `CronJob`.
                      type: string
                    entries:
                      description: An upper bound on the number of entries in the list. Short lists show 1,024.
                      format: int64
                      type: integer
                    expiryTime:
                      description: When the list's signature expires.
                      format: date-time
                      type: string
                    lastChangeTime:
                      description: When the entries of a hashed list last changed. An old time may mean that the source is abandoned.
                      format: date-time
                      type: string
                    lastFailure:
                      description: Why the last attempt failed; absent if it succeeded.
                      properties:
                        message:
                          description: |-
                            The error of `silhouettectl`, or why the pod cannot run. If it names a flag, set the entry's field of the same
                            meaning, or else add the flag to `args`.
                          type: string
                        pauseSeconds:
                          description: The pause that the source has asked for with `Retry-After`.
                          format: int64
                          type: integer
                        reason:
                          description: The stable reason that the Job reported, such as `WRONG_SIGNER` or `FEED_RATE_LIMITED`.
                          type: string
                        time:
                          description: When it failed, or since when its pod has been waiting.
                          format: date-time
                          type: string
                      required:
                      - message
                      - time
                      type: object
                    lastPublishedTime:
                      description: When a Job last published the list.
                      format: date-time
                      type: string
                    minKeys:
                      description: |-
                        The fewest keys that a Job accepts while the list is missing, as after a rebuild. It follows from the size of the last
                        list in service. The entry's `minKeys` overrides it.
                      format: int64
                      minimum: 0.0
                      type: integer
                    missingSince:
                      description: When the list went missing from the nodes.
                      format: date-time
                      type: string
                    name:
                      description: Name of the series.
                      type: string
                    refusal:
                      description: Why the list's `CronJob` or its Jobs cannot be created.
                      type: string
                    remedy:
                      description: What to do about a problem of the list or its Jobs.
                      type: string
                    revision:
                      description: |-
                        Identifies the version of the entry in `spec.lists` that was last published. The list is outdated while the
                        entry differs from it.
                      type: string
                    round:
                      description: The round that readers get.
                      type: string
                    signedTime:
                      description: When the list was signed.
                      format: date-time
                      type: string
                    signer:
                      description: The public key of the list's signer. While the list is missing, this is the key of the last list.
                      type: string
                    signerChangeTime:
                      description: When the signer last changed. Absent if the entry has `publicKey`.
                      format: date-time
                      type: string
                    state:
                      description: The reason that `ListsFresh` would have for this list alone, such as `Fresh` or `Expired`.
                      type: string
                    warnings:
                      description: The warnings of the last Job that succeeded.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - cronJob
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              members:
                description: Current members; removed members are not listed.
                items:
                  description: A member.
                  properties:
                    id:
                      description: The member's number, which is never reused.
                      format: int64
                      minimum: 0.0
                      type: integer
                    pod:
                      description: The pod that the member runs in.
                      type: string
                    replaces:
                      description: The member that this one replaces.
                      format: int64
                      minimum: 0.0
                      type: integer
                    role:
                      description: 'The member''s role: `Joining`, `Learner` or `Voter`.'
                      enum:
                      - Joining
                      - Learner
                      - Voter
                      type: string
                  required:
                  - id
                  - pod
                  - role
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              mirrors:
                description: Ready mirrors, out of those that are wanted, such as `2/3`.
                type: string
              neededMemory:
                description: The memory that each node needs for the rounds, as last observed. The operator applies no spec that offers less.
                type: string
              next:
                description: The next step and the object that it changes, such as `evict/demo-1`; absent while all steps are blocked.
                type: string
              observedGeneration:
                description: The generation of the spec that this status describes; -1 means none yet.
                format: int64
                type: integer
              plan:
                description: Pending steps, the most urgent first; at most eight.
                items:
                  description: A step that the operator plans.
                  properties:
                    action:
                      description: The action, such as `evict`.
                      type: string
                    blockedBy:
                      description: Why the step has to wait, if it does.
                      properties:
                        code:
                          description: Machine-readable code, such as `VotersNotReady`.
                          type: string
                        message:
                          description: What was observed, which rule applies, and what would help.
                          type: string
                      required:
                      - code
                      - message
                      type: object
                    reason:
                      description: Why the step is needed.
                      type: string
                    target:
                      description: The object that the step changes, such as `demo-1`.
                      type: string
                  required:
                  - action
                  - reason
                  - target
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              quorum:
                description: Voters that see the leader, out of all voters, such as `3/3`.
                type: string
              replicas:
                description: Number of existing pods.
                format: int64
                minimum: 0.0
                type: integer
              rolloutCause:
                description: Why pods have to be replaced although no user asked for it.
                enum:
                - OperatorUpgrade
                type: string
              selector:
                description: Label selector for the cluster's pods.
                type: string
              version:
                description: Silhouette version that the nodes run; during a rolling update, both versions.
                type: string
              volumeSize:
                description: |-
                  Size that the largest volume has reached; absent while no claim has a volume. `spec.storage.size` cannot be
                  reduced below it.
                maxLength: 24
                type: string
              waitingSince:
                description: Since when the operator has been waiting without taking a step. After ten minutes, the cluster is `Stalled`.
                format: date-time
                type: string
            type: object
        required:
        - spec
        title: SilhouetteCluster
        type: object
        x-kubernetes-validations:
        - message: 'the name must have at most 40 characters: names of pods, Services and labels are made from it'
          rule: self.metadata.name.size() <= 40
        - message: 'the name must begin with a lower-case letter and have only lower-case letters, digits and ''-'': Services are named after it'
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
        - fieldPath: .spec.storage.size
          message: 'storage.size cannot be less than status.volumeSize: volumes never shrink; to use smaller ones, create another cluster'
          rule: '!isQuantity(self.spec.storage.size) || !isQuantity(oldSelf.spec.storage.size) || quantity(self.spec.storage.size).compareTo(quantity(oldSelf.spec.storage.size)) >= 0 || (has(oldSelf.status) && (has(oldSelf.status.volumeSize) ? isQuantity(oldSelf.status.volumeSize) && quantity(self.spec.storage.size).compareTo(quantity(oldSelf.status.volumeSize)) >= 0 : has(oldSelf.status.conditions)))'
        - fieldPath: .spec.tls.secretName
          message: tls.secretName cannot be NAME-tls, which the operator writes; give your Secret another name
          optionalOldSelf: true
          rule: '!has(self.spec.tls.secretName) || self.spec.tls.secretName != self.metadata.name + ''-tls'' || (oldSelf.hasValue() && has(oldSelf.value().spec.tls.secretName) && oldSelf.value().spec.tls.secretName == self.spec.tls.secretName)'
        - message: tls.clients.secretName cannot be NAME-tls, which the operator writes; give your Secret another name
          rule: '!has(self.spec.tls.clients) || self.spec.tls.clients.secretName != self.metadata.name + ''-tls'''
        - message: mirrors.secretName cannot be NAME-tls or NAME-mirror, which the operator writes; give your Secret another name
          rule: '!has(self.spec.mirrors) || !has(self.spec.mirrors.secretName) || !(self.spec.mirrors.secretName in [self.metadata.name + ''-tls'', self.metadata.name + ''-mirror''])'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
