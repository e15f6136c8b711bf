/** Follows docs/production.md by the branches for Compose and Helm. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { admitPod, forwardPort, getObject, startCluster, startPod } from '../support/cluster.ts';
import {
  ACCESS_PAGE,
  addSignIn,
  configure,
  follow,
  PAGE,
  PUBLIC_URL,
  readHostBlockWithLogin,
  startCompany,
  waitUntilReady,
} from '../support/company.ts';
import { buildImage, type Image, startContainer } from '../support/container.ts';
import { canStartMachine, MACHINE_ADDRESS, type Machine } from '../support/machine.ts';
import { ROOT, readBlocks } from '../support/manual.ts';

const canRun = canStartMachine('docker-compose', 'helm', 'kubectl', 'kube-apiserver', 'etcd', 'tofu');
const CHART = 'deploy/helm/larder';
const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const IMAGE = `registry.corp.example/larder:${version}`;

let company: Awaited<ReturnType<typeof startCompany>>;
let machine: Machine;
let image: Image;

describe.runIf(canRun)('containers', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    company = await startCompany();
    ({ machine } = company);
    await configure(machine);
    await addSignIn(machine);
    image = await buildImage(machine);
    forwardPort(machine, MACHINE_ADDRESS, 443, 8443);
    machine.write('/home/job/.tofurc', readHostBlockWithLogin());
    await startCluster(machine);
  }, 600_000);

  async function expectToWork(container, token) {
    await waitUntilReady(machine, PUBLIC_URL, container.output);
    await expect(container.exec('touch', '/tmp/file')).rejects.toThrow('Read-only file system');
    expect(await container.exec('larder', 'doctor')).toMatch(/^ok +registry\.opentofu\.org/m);
    await company.init('/home/job', { TF_TOKEN_registry_opentofu_org: token });
    await expect.poll(() => container.exec('cat', '/data/audit.log')).toContain('"event":"downloaded"');
  }
  const tokenOfJob = () => company.github.sign({ aud: PUBLIC_URL, sub: 'repo', repository_owner_id: '4711' });

  /** Installs the chart with these values, and returns a pod that the API server has admitted. */
  async function install(name, values) {
    machine.write('/root/values.yaml', typeof values === 'string' ? values : stringify(values));
    await machine.run(`helm install ${name} ${CHART} --values /root/values.yaml`);
    return admitPod(machine, values.fullnameOverride ?? name);
  }

  test('the page names the image of this version', () => {
    const names = readFileSync(join(ROOT, PAGE), 'utf8').match(/registry\.corp\.example\/larder:\S+/g);
    expect(new Set(names)).toEqual(new Set([IMAGE]));
  });

  test('Compose accepts the files, and the server works with what it would give the container', async () => {
    await machine.run('docker-compose config --quiet');
    machine.append('/etc/larder/secrets.env', 'WITH_DOLLAR=a$b\n');
    const [{ text }] = readBlocks(PAGE, 'Compose');
    const output = await machine.run(
      text.replace(/docker compose (.*) up --detach/, 'docker-compose $1 config --format json'),
    );
    const { services, volumes } = JSON.parse(output.replaceAll('$$', '$')); // it writes a $ twice
    const { larder } = services;
    expect(larder).toMatchObject({ image: IMAGE, ports: [{ published: '443', target: 8443 }] });
    expect(larder.environment.WITH_DOLLAR).toBe('a$b');
    expect(volumes.data.name).toBe('larder_data');

    await machine.run('mkdir /volumes && cp -a /data /volumes/data'); // a new volume begins as its directory in the image
    const mounts = larder.volumes.map(({ type, source, target, read_only }) => ({
      source: type === 'bind' ? source : `/volumes/${source}`,
      target,
      isReadOnly: read_only,
    }));
    const container = startContainer(machine, image, { env: larder.environment, mounts, isReadOnly: larder.read_only });
    await expectToWork(container, await tokenOfJob());
    await container.exec(...image.healthcheck);
    expect(await container.stop()).toBe(0);
    await expect(container.exec(...image.healthcheck)).rejects.toThrow('exited with 1');
  });

  test('the chart is installed as the page says, and the server works in its pod', async () => {
    expect(await follow(machine, 'Helm')).toContain('exec deployment/larder -- larder doctor');
    const service = { type: 'LoadBalancer', ports: [{ port: 443, targetPort: 'larder' }] };
    expect((await getObject(machine, 'service/larder')).spec).toMatchObject(service);
    const pod = await startPod(machine, image, 'larder');
    const [{ image: name, ports, startupProbe, readinessProbe, livenessProbe }] = pod.spec.containers;
    expect([name, pod.spec.automountServiceAccountToken]).toEqual([IMAGE, false]);
    await expectToWork(pod, await tokenOfJob());
    for (const { httpGet } of [startupProbe, readinessProbe, livenessProbe])
      await machine.run(`curl -fsSk ${httpGet.scheme}://${MACHINE_ADDRESS}:${ports[0].containerPort}${httpGet.path}`);
    expect(await pod.stop()).toBe(0);
  });

  test('with the example of docs/access.md, the token of a service account gets in', async () => {
    const { access } = parse(readBlocks(ACCESS_PAGE, 'Kubernetes').find(({ language }) => language === 'yaml').text);
    const settings = parse(machine.read('/etc/larder/larder.yaml'));
    settings.access.issuers = access.issuers;
    machine.write('/root/values.yaml', stringify({ settings }));
    await machine.run(`helm upgrade larder ${CHART} --values values.yaml --values /root/values.yaml
      kubectl create namespace atlantis && kubectl create serviceaccount --namespace atlantis atlantis`);
    const pod = await startPod(machine, image, 'larder');
    const tokenOf = async (namespace, audience = PUBLIC_URL) =>
      (await machine.run(`kubectl create token ${namespace} --namespace ${namespace} --audience ${audience}`)).trim();
    await expectToWork(pod, await tokenOf('atlantis'));
    expect(await pod.exec('cat', '/data/audit.log')).toContain('"client":"system:serviceaccount:atlantis:atlantis"');

    const url = `${PUBLIC_URL}/providers/${company.provider}/index.json`;
    const statusFor = (token) => machine.run(`curl -so /dev/null -w '%{http_code}' --oauth2-bearer ${token} ${url}`);
    expect(await statusFor(await tokenOf('default'))).toMatch(/^40[13]$/);
    expect(await statusFor(await tokenOf('atlantis', 'other'))).toBe('401');
    await pod.stop();
  });

  test('the values for replicas behind an ingress are accepted, and their settings arrive', async () => {
    const { text } = readBlocks('docs/operating.md', 'Several replicas').find(({ file }) => file === 'values.yaml');
    const { spec } = await install('replicas', text);
    expect(spec).toMatchObject({ serviceAccountName: 'replicas', imagePullSecrets: [{ name: 'registry-login' }] });
    expect(spec.containers[0].readinessProbe.httpGet.scheme).toBe('HTTP');
    expect(parse((await getObject(machine, 'configmap/replicas')).data['larder.yaml'])).toEqual(parse(text).settings);
    expect((await getObject(machine, 'ingress/replicas')).spec.rules[0].host).toBe('larder.corp.example');
    expect((await getObject(machine, 'poddisruptionbudget/replicas')).spec.maxUnavailable).toBe(1);
  });

  test('the usual values arrive in the pod', async () => {
    await machine.run('kubectl create priorityclass high --value 1');
    const preference = { matchExpressions: [{ key: 'disk', operator: 'Exists' }] };
    const placement = {
      nodeSelector: { pool: 'tools' },
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference }] } },
      topologySpreadConstraints: [
        { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'ScheduleAnyway', labelSelector: {} },
      ],
      priorityClassName: 'high',
    };
    const [toleration, variable] = [
      { key: 'tools', operator: 'Exists' },
      { name: 'TZ', value: 'UTC' },
    ];
    const [envFrom, digest] = [[{ configMapRef: { name: 'proxy' } }], `sha256:${'a'.repeat(64)}`];
    const settings = {
      upstreams: { hosts: { 'registry.terraform.io': null } },
      modules: { limits: { files: 12_345_678 } },
    };
    const { metadata, spec } = await install('usual', {
      ...placement,
      fullnameOverride: 'mirror',
      image: { digest, pullPolicy: 'Always' },
      settings,
      tolerations: [toleration],
      env: [variable],
      envFrom,
      commonLabels: { team: 'platform' },
      podLabels: { tier: 'cache' },
      podAnnotations: { note: 'text' },
      extraVolumes: [{ name: 'ca', configMap: { name: 'ca' } }],
      extraVolumeMounts: [{ name: 'ca', mountPath: '/ca' }],
      volume: { existingClaim: 'kept' },
      podSecurityContext: { fsGroup: null },
      serviceAccount: { automount: true },
      service: { port: 8443, annotations: { note: 'text' } },
    });
    expect(metadata).toMatchObject({ labels: { team: 'platform', tier: 'cache' }, annotations: { note: 'text' } });
    expect(spec).toMatchObject({ ...placement, automountServiceAccountToken: true });
    expect(spec.tolerations).toContainEqual(toleration);
    expect(spec.securityContext).not.toHaveProperty('fsGroup');
    expect(spec.volumes[0].persistentVolumeClaim).toEqual({ claimName: 'kept' });
    const [container] = spec.containers;
    expect(container).toMatchObject({ image: `larder@${digest}`, imagePullPolicy: 'Always', envFrom });
    expect(container.env).toContainEqual(variable);
    expect(container.volumeMounts).toContainEqual({ name: 'ca', mountPath: '/ca' });
    expect(parse((await getObject(machine, 'configmap/mirror')).data['larder.yaml'])).toEqual(settings);
    const service = { metadata: { annotations: { note: 'text' } }, spec: { ports: [{ port: 8443 }] } };
    expect(await getObject(machine, 'service/mirror')).toMatchObject(service);
  });

  test('the values of earlier releases work', async () => {
    await machine.run('kubectl create serviceaccount earlier');
    const { spec } = await install('earlier', {
      settings: '# nothing\n',
      serviceAccount: 'earlier',
      serviceType: 'NodePort',
    });
    expect(spec.serviceAccountName).toBe('earlier');
    expect((await getObject(machine, 'service/earlier')).spec.type).toBe('NodePort');
    for (const value of ['serviceMonitor=true', 'serviceMonitor.enabled=true'])
      expect(await machine.run(`helm template ${CHART} --set ${value}`)).toContain('kind: ServiceMonitor');
  });

  test.for([
    ['replicaCount=2', 'replicaCount'],
    ['ingress.hosts={a}', 'hosts'],
    ['replicas=2', 'several replicas need Redis'],
    ['replicas=2,settings.redis.url=redis://redis', 'several replicas need shared storage'],
    ['ingress.enabled=true', 'the ingress needs publicUrl'],
    ['ingress.enabled=true,settings.tls.mode=off,settings.publicUrl=https://a.example/larder', 'publicUrl has a path'],
    ['settings=larder.yaml', 'settings is no YAML map'],
  ])('the chart refuses %s', async ([values, message]) => {
    const output = await machine.run(`! helm template ${CHART} --set '${values}'`);
    expect(output).toContain(message);
  });
});
