# Every setting with its default. Write what differs into your own configuration file (--config or LARDER_CONFIG).
# Maps are merged, everything else is replaced. ${NAME} is taken from the environment. Durations: 30s, 5m, 1h, 90d.
# Sizes: 500GB, 2TiB. A relative path counts from the working directory or, if it is only found there, from your file's.

name: null                         # such as Staging: shown in the web UI's bar and page title, so that you can tell your
                                   # mirrors apart. Everybody who can reach the mirror sees it, also without a token

listen:
  host: 0.0.0.0
  port: 8443                       # also PORT
  keepAlive: 120s                  # how long idle connections stay open: longer than at the load balancer (Google: 620s)
  drainDelay: 5s                   # after SIGTERM, how long /readyz answers 503 while requests are still served;
                                   # skipped when nobody has asked /readyz for 30 s

tls:
  mode: selfsigned                 # selfsigned: a CA is created under data/tls
                                   # files: cert and key name PEM files;  off: plain HTTP behind a proxy that terminates TLS
publicUrl: null                    # how clients reach the mirror, such as https://larder.corp.example
trustedProxies: []                 # reverse proxies and load balancers whose X-Forwarded-For names the client in the audit log:
                                   # IP addresses or ranges, such as [10.0.0.7, 10.8.0.0/16]
data: ./data                       # also LARDER_DATA
storeId: null                      # the ID that `larder status` shows. Larder then refuses to start with an empty or another store.
                                   # Also LARDER_STORE_ID
sealed: false                      # true: no upstream is asked, and `larder unseal` is refused

redis:
  url: null                        # redis:// or rediss://; replicas share it, and the data directory or a bucket. Also REDIS_URL
                                   # redis+sentinel://HOST:PORT,HOST:PORT/MASTER;  redis+cluster://HOST:PORT,HOST:PORT
  ca: null                         # a PEM file with the only CAs to trust for rediss://
  passwordFile: null               # replaces the password in the URL; read for each connection
  sentinel:                        # the login for the Sentinels; that in the URL is for the servers
    username: null
    password: null
    passwordFile: null

s3:
  bucket: null                     # keeps what is stored instead of the data directory, which only holds caches then
  prefix: ""                       # such as larder, when the bucket has other things in it
  endpoint: null                   # such as https://minio.corp.example:9000, for others than Amazon
  region: null                     # else AWS_REGION
  pathStyle: null                  # true: ENDPOINT/BUCKET;  false: BUCKET.ENDPOINT;  null: true if endpoint is set
  accessKeyId: null                # else AWS_ACCESS_KEY_ID, a profile or the machine's role. With one of:
  secretAccessKey: null
  secretAccessKeyFile: null        # a change needs no restart
  redirect: false                  # true: clients download stored archives from the bucket, by presigned links
  cache: 5GB                       # for local copies of the archives that were used last; 0MB keeps none

upstreams:
  default: registry.opentofu.org   # the registry that the mirror's own hostname stands for
  cliConfig: null                  # a .terraformrc or credentials.tfrc.json, whose credentials and credentials_helper are used
                                   # for registries with neither credentials here nor a TF_TOKEN_ variable
  hosts:                           # the registries that may be asked, and no others; null removes one
    registry.opentofu.org: {}
    registry.terraform.io: {}
    # registry.corp.example:8443:
    #   credentials:                 # sent to this host and port only; one of:
    #     token: ${CORP_TOKEN}
    #     tokenFile: /run/secrets/corp-token
    #     forward: true              # the client's own token
    #     archiveHosts: []           # who else gets a login, for files: HOST, or { host, username, token or tokenFile }
    #   url: https://larder.dmz.example   # to be asked instead; credentials and ca are then for it
    #   services: { providers.v1: URL, modules.v1: URL }   # for a stand-in without service discovery
    #   dates: false                 # for the two public registries: do not ask when versions were published
    #   ca: corp-ca.pem              # trusted in addition to the public CAs
    #   clientCertificate: { cert: client.crt, key: client.key }
    #   privateNetwork: true         # it may be at a private address
    #   signatures: verify           # require: refuse unsigned releases;  ignore: check none
    #   include: ["platform/*"]      # NAMESPACE/TYPE
    #   exclude: []

clis:                              # the publishers of terraform and tofu themselves; null removes one
  releases.hashicorp.com:
    products: []                   # HashiCorp's other products, such as [packer, sentinel, tfpolicy]; served at /NAME/
  get.opentofu.org: {}             # with github.com, where its files are
    # url: https://artifactory.corp.example/opentofu   # to be asked instead. What a registry can have works here, too
    # key: opentofu.asc            # verifies releases instead of the publisher's key that comes with Larder

github: {}                         # one credential that raises GitHub's limits, for git and tools; see docs/git.md
  # token: ${GITHUB_TOKEN}         # or tokenFile. Or a GitHub App, with installation if it has several:
  # app: { id: 123456, keyFile: app.pem }
  # ca: corp-ca.pem

tools:                             # release files of GitHub repositories; only what is listed is mirrored
  releases: []                     # terragrunt, tflint (with its official rulesets), terraform-docs, trivy, or OWNER/REPOSITORY.
                                   # * stands for any text in REPOSITORY, and versions may follow: "terragrunt >= 1.0". Or:
  # - repository: acme/deployer
  #   checksums: "*_SHA256SUMS"    # refuse what this file does not list; else the usual names are looked for
  #   key: acme.asc                # refuse what is not in checksums that this OpenPGP key has signed
  #   private: true                # fetched with the credential for GitHub, and served only to clients with a token
  exclude: []                      # such as "trivy 0.69.4"
  github: {}
    # token: ${GITHUB_TOKEN}       # or tokenFile; for tools alone, in place of the credential under github
    # url: https://larder.dmz.example   # another Larder, to be asked instead; token and ca are then for it
    # ca: corp-ca.pem

access:
  anonymous: read                  # none: every client needs a token; /healthz, /readyz and /metrics do not
  tokens: []                       # { name, token or tokenFile or sha256, roles: [read], addresses: [HOST/NAMESPACE/*] }
                                   # Roles: read; warm, which also runs `larder warm`; admin; refresh, which announces new tags.
                                   # LARDER_ADMIN_TOKEN adds a token with read and admin. If no token and no rule of login has the role
                                   # admin, the first start creates a token in state/admin-token
  issuers: []                      # whose OIDC tokens CI jobs may send:
  # - issuer: https://token.actions.githubusercontent.com
  #   audience: https://larder.corp.example
  #   rules:                       # a token gets the roles and addresses of all rules whose claims it has
  #     - { claims: { repository_owner: acme }, name: "{repository}", roles: [read] }
  #   keysUrl: https://...         # or keysFile: the issuer's keys, if its discovery document cannot be used
  #   tokenFile: /run/secrets/sa   # sent when the keys are fetched, as Kubernetes needs it
  #   ca: corp-ca.pem
  login: null                      # the OIDC provider at which people sign in; needs publicUrl:
  # login:
  #   issuer: https://sso.corp.example
  #   clientId: larder
  #   clientSecret: ${SSO_SECRET}  # or clientSecretFile; neither for a public client
  #   scopes: [profile, email]     # besides openid; some providers need groups
  #   lifetime: 30d                # of the token of `tofu login`; that of the web UI lasts 12h at most
  #   rules: [{ claims: { groups: platform }, roles: [read, admin] }]
  #   ca: corp-ca.pem
  links:
    lifetime: 15m                  # of download links, for clients that need a token
  jobTokens:
    lifetime: 6h                   # of the token that setup.sh gets for a CI job's OIDC token; it only reads

freshness:                         # how long an answer is served without asking its registry again
  discovery: 1h
  versions: 5m
  packages: 1d
  absent: 60s
  keep: 90d                        # how long an old answer may stand in for a registry that is unreachable

cooldown: null                     # such as 7d: releases are offered only when they are this old. Or by address:
# cooldown:
#   default: 7d
#   patterns: [{ address: registry.corp.example, age: null }]   # the first that fits counts
#   allow: ["registry.opentofu.org/hashicorp/random 3.7.2"]     # offered at any age
#   undated: offer                 # hold: at a registry without dates of publication, what it lists when it is first asked is new

policy:
  block: []                        # { pattern, reason }: refused to all clients, stored or not. Also `larder block`

limits:
  downloads: 16                    # at the same time from one host
  refreshesPerSecond: 1            # for each registry: lists in use are asked for before they expire. 0 turns that off
  disk: null                       # such as 500GB, for what is stored: what was not used for longest goes first
  metadataDeadline: 8s             # for JSON answers, whatever an upstream does; 9s at most

warm:
  client: null                     # terraform or opentofu, for warm and gaps; by default what the files tell, or else both
  platforms: null                  # such as [linux_amd64, darwin_arm64]; by default that of the machine that runs the command
  follow: []                       # patterns: new releases of these are fetched, if clients use an earlier one
  mirrorNames: []                  # hostnames in sources that your DNS leads to this mirror, besides that of publicUrl
  concurrency: null                # downloads of all jobs together; by default half of limits.downloads, and never all
  schedules: []                    # { file, cron: "30 2 * * 1-5", platforms }: a warm list, lock file or configuration file

modules:
  namespaces: {}                   # your own modules, from git tags, as HOSTNAME/NAMESPACE/NAME/SYSTEM; see docs/own-modules.md
    # platform: git.corp.example/platform/terraform-{system}-{name}.git   # a repository for each module
    # infra:
    #   repository: git.corp.example/infra/modules.git   # credentials are those under git
    #   tag: "{name}/v{version}"     # by default "{version}", which fits 1.2.3 and v1.2.3
    #   directory: modules/{name}    # by default the whole repository
    #   include: [go.mod, pkg]       # further paths of the repository for each package, such as those that scripts read
    #   system: aws                  # the last part of its addresses; needed when no template has {system}
    #   anonymous: none              # read: clients need no token, unless access.anonymous is none
    # shared: { registry: larder.dmz.example }   # instead of a repository: the Larder that has this namespace
  hostname: null                   # the HOSTNAME of own modules; by default that of publicUrl
  unsupported: pass                # modules in s3, gcs, hg or oci, which cannot be mirrored. pass: clients fetch them; or refuse
  limits:                          # of one package
    download: 4GiB                 # its archive, or what git fetches for it
    unpacked: 4GiB                 # all files, with links followed
    files: 200000                  # files, links and directories
    time: 10m                      # to fetch and pack it

git: {}                            # the hosts of module repositories
  # git.corp.example:
  #   token: ${GIT_TOKEN}          # or tokenFile, with username if the host needs one; or sshKey and knownHosts
  #   registries: [registry.corp.example]   # whose modules get these credentials; else all but the two public registries
  #   serve: ["platform/*"]        # what clients may clone at /git/HOST/; else all if the host has no credentials, or none
  #   private: true                # for github.com, in place of token: the credential under github opens private repositories
  #   httpVersion: HTTP/1.1        # or HTTP/2; else git chooses
  #   ca: corp-ca.pem
  #   url: https://larder.dmz.example/git/git.corp.example   # to be asked instead; token and ca are then for it

log:
  level: info
  format: auto                     # text on a terminal, JSON elsewhere
  audit: null                      # a file that records who downloaded and changed what
