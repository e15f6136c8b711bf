/** A real Kubernetes API server on a machine of the tests, and a stand-in for the kubelet. */
import { vi } from 'vitest';
import { type Image, startContainer } from './container.ts';
import { MACHINE_ADDRESS, type Machine } from './machine.ts';

/** As in a cluster of kubeadm: the issuer is a service on port 443, and names its keys at the address of a node. */
const SERVICE_NAME = 'kubernetes.default.svc.cluster.local';
const SERVICE_ADDRESS = '10.96.0.1';
const KEYS = '/etc/kubernetes';

/** Starts the API server. `kubectl` and `helm` on the machine then use it, in a namespace that admits only restricted pods. */
export async function startCluster(machine: Machine): Promise<void> {
  machine.append('/etc/hosts', `${SERVICE_ADDRESS} ${SERVICE_NAME} kubernetes.default.svc\n`);
  const names = `DNS:${SERVICE_NAME},DNS:kubernetes.default.svc,IP:${MACHINE_ADDRESS}`;
  const create = 'openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256';
  await machine.run(`mkdir -p ${KEYS}; cd ${KEYS}
    ${create} -subj /CN=kubernetes -keyout ca.key -out ca.crt
    ${create} -subj /CN=apiserver -keyout server.key -out server.crt -CA ca.crt -CAkey ca.key \
      -addext subjectAltName=${names} -addext basicConstraints=CA:false
    openssl genrsa -out accounts.key 2048
    echo secret-of-the-cluster,admin,1,system:masters >tokens.csv
    ip address add ${SERVICE_ADDRESS}/32 dev lo
    kubectl config set-cluster test --server https://${MACHINE_ADDRESS}:6443 --certificate-authority ca.crt
    kubectl config set-credentials admin --token secret-of-the-cluster
    kubectl config set-context test --cluster test --user admin
    kubectl config use-context test`);
  machine.start('etcd --data-dir /var/lib/etcd');
  forwardPort(machine, SERVICE_ADDRESS, 443, 6443);
  const server = machine.start(
    `kube-apiserver --etcd-servers http://localhost:2379 --advertise-address ${MACHINE_ADDRESS} \
      --service-cluster-ip-range 10.96.0.0/16 --tls-cert-file server.crt --tls-private-key-file server.key \
      --token-auth-file tokens.csv --authorization-mode RBAC --service-account-issuer https://${SERVICE_NAME} \
      --service-account-key-file accounts.key --service-account-signing-key-file accounts.key`,
    { cwd: KEYS },
  );
  const isReady = () => machine.run('kubectl get --raw /readyz && kubectl get namespace default');
  await vi.waitFor(isReady, { timeout: 120_000, interval: 1_000 }).catch(({ message }) => {
    throw new Error(`${message}\n${server.output().slice(-3_000)}`);
  });
  await machine.run(`kubectl create serviceaccount default
    kubectl label namespace default pod-security.kubernetes.io/enforce=restricted`);
}

/** Leads a port of the machine to another, as a service or a published port does. */
export function forwardPort(machine: Machine, address: string, port: number, target: number): void {
  const relay = `stream.pipeline(client, net.connect(${target}, "127.0.0.1"), client, () => {})`;
  machine.start(`node -e 'net.createServer((client) => ${relay}).listen(${port}, "${address}")'`);
}

/** Returns an object of the cluster, such as `deployment/larder`. */
export async function getObject(machine: Machine, name: string) {
  return JSON.parse(await machine.run(`kubectl get ${name} --output json`));
}

/** Has the API server admit a pod of a deployment, and returns it with all that the server has added. */
export async function admitPod(machine: Machine, deployment: string) {
  const { metadata, spec } = (await getObject(machine, `deployment/${deployment}`)).spec.template;
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, generateName: `${deployment}-` }, spec };
  machine.write('/root/pod.json', JSON.stringify(pod));
  return JSON.parse(await machine.run('kubectl create --filename /root/pod.json --output json'));
}

/** Starts a pod of a deployment with the variables and volumes that the kubelet would give it. */
export async function startPod(machine: Machine, image: Image, deployment: string) {
  const { metadata, spec } = await admitPod(machine, deployment);
  const [container] = spec.containers;
  const readSecret = async (name: string) => {
    const { data } = await getObject(machine, `secret/${name}`);
    return Object.fromEntries(Object.entries<string>(data).map(([key, value]) => [key, atob(value)]));
  };
  const readFiles = async ({ configMap, secret, projected, name }) => {
    if (configMap) return (await getObject(machine, `configmap/${configMap.name}`)).data;
    if (secret) return readSecret(secret.secretName);
    if (!projected) return {};
    if (!name.startsWith('kube-api-access')) throw new Error(`unknown volume ${name}`);
    const bound = `--bound-object-kind Pod --bound-object-name ${metadata.name}`;
    const token = await machine.run(`kubectl create token ${spec.serviceAccountName} ${bound}`);
    return { token: token.trim(), 'ca.crt': machine.read(`${KEYS}/ca.crt`) };
  };

  const mounts = [];
  for (const { name, mountPath } of container.volumeMounts) {
    const volume = spec.volumes.find((each) => each.name === name);
    const claim = volume.persistentVolumeClaim?.claimName;
    if (claim) await getObject(machine, `persistentvolumeclaim/${claim}`);
    const source = `/var/lib/kubelet/${claim ?? `${metadata.name}/${name}`}`;
    // A volume belongs to root, and fsGroup may write to it.
    await machine.run(`install -d -m 2775 -g ${spec.securityContext.fsGroup} ${source}`);
    for (const [file, text] of Object.entries<string>(await readFiles(volume)))
      machine.write(`${source}/${file}`, text);
    mounts.push({ source, target: mountPath, isReadOnly: !claim && !volume.emptyDir });
  }
  const env = {};
  for (const { secretRef } of container.envFrom ?? []) Object.assign(env, await readSecret(secretRef.name));
  for (const { name, value } of container.env) Object.assign(env, { [name]: value });
  const isReadOnly = container.securityContext.readOnlyRootFilesystem;
  return { spec, ...startContainer(machine, image, { env, mounts, isReadOnly, workingDir: container.workingDir }) };
}
