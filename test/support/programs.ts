const apt = (name: string): string => `apt-get install ${name}`;
const conda = (name: string): string => `micromamba install -c conda-forge ${name}`;

/** What the tests in `clients/` and `recipes/` run besides Node.js and git, each with the command that installs it. */
export const PROGRAMS = {
  actionlint: conda('actionlint'),
  busybox: apt('busybox'),
  bzip2: apt('bzip2'),
  chromium: apt('chromium'),
  curl: apt('curl'),
  dash: apt('dash'),
  'dbus-daemon': apt('dbus'),
  'docker-compose': conda('docker-compose'),
  etcd: conda('etcd'),
  'git-lfs': apt('git-lfs'),
  gpg: apt('gnupg'),
  helm: conda('kubernetes-helm'),
  ip: apt('iproute2'),
  jq: apt('jq'),
  'kube-apiserver': conda('kubernetes-server'),
  kubectl: conda('kubernetes-client'),
  minio: conda('minio-server'),
  mise: conda('mise'),
  nginx: apt('nginx-light'),
  openssl: apt('openssl'),
  'original-awk': apt('original-awk'),
  pwsh: conda('powershell'),
  'redis-server': apt('redis-server'),
  renovate: 'npm install --global renovate',
  shellcheck: apt('shellcheck'),
  'systemd-analyze': apt('systemd'),
  terraform: conda('terraform'),
  terragrunt: conda('terragrunt'),
  tflint: conda('tflint'),
  tofu: conda('opentofu'),
  xz: apt('xz-utils'),
};
export type Program = keyof typeof PROGRAMS;
