/**
 * An Ingress controller and Prometheus, set up by deploy/kubernetes/README.md. Both run as plain processes on
 * the control machine.
 */
import assert from 'node:assert/strict';
import { block } from '../../setup/manual.ts';
import { eventually, step, type Shell } from '../steps.ts';
import { connect, ofPods, SETTLE_MS } from './checks.ts';
import type { Cluster } from './cluster.ts';
import { CONTROL, daemon, share, stopDaemon } from './machines.ts';
import { PUBLIC_HOST } from './workstation.ts';

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';

export function addIngress({ control }: Cluster, operator: Shell): Promise<void> {
  return step('through Traefik and the Ingress, the printed URL and baton invoke work', async () => {
    const traefik = [
      '--global.checkNewVersion=false',
      '--providers.kubernetesIngress',
      '--entryPoints.https.address=:443',
      '--entryPoints.https.http.tls',
    ];
    await control.machine.sh(daemon('traefik', 'traefik', ...traefik));
    await operator(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
      -subj /CN=${PUBLIC_HOST} -addext subjectAltName=DNS:${PUBLIC_HOST}`);
    await operator(block('Ingress'));
    await connect(operator);
    const url = `https://${PUBLIC_HOST}/function/public`;
    const deployed = await operator('baton deploy examples/hello.ts --name public');
    assert.ok(deployed.includes(url), deployed);
    assert.match(await operator(`curl --fail --cacert cert.pem ${url}`), /hello, world/);
    assert.match(await operator('NODE_EXTRA_CA_CERTS=cert.pem baton invoke public'), /hello, world/);
    await control.machine.sh(stopDaemon('traefik'));
  });
}

export function addPrometheus({ control }: Cluster, operator: Shell): Promise<void> {
  return step('Prometheus scrapes every pod', async () => {
    await operator(`kubectl create namespace monitoring\n${block('Prometheus')}`);
    const config = share(
      'prometheus.yaml',
      await operator('cat deploy/monitoring/prometheus-kubernetes.yaml'),
    );
    const faster = share('prometheus-global.yaml', '\nglobal: { scrape_interval: 2s }\n');
    // The files and variables that its pod would have.
    await control.machine.sh(`kubectl -n baton create role pods --verb=list,watch --resource=pods
      kubectl -n baton create rolebinding prometheus --role=pods --serviceaccount=monitoring:default
      mkdir -p ${ACCOUNT} /etc/prometheus/baton; cp /shared/api/apiserver.crt ${ACCOUNT}/ca.crt
      kubectl -n monitoring create token default >${ACCOUNT}/token
      kubectl -n monitoring get secret baton -o json | jq -r '.data | to_entries[] | .key + " " + .value' |
        while read -r name value; do echo $value | base64 -d >/etc/prometheus/baton/$name; done
      cat ${config} ${faster} >/etc/prometheus/prometheus.yml
      export KUBERNETES_SERVICE_HOST=${CONTROL} KUBERNETES_SERVICE_PORT=6443
      ${daemon('prometheus', 'prometheus', '--config.file=/etc/prometheus/prometheus.yml')}`);
    const pods = Object.keys(await ofPods(operator, '.status.phase')).sort();
    const instancesOf = async (query: string): Promise<string[]> => {
      const names = await control.machine
        .sh(`curl --fail 127.0.0.1:9090/api/v1/query --data-urlencode 'query=${query}' |
        jq -r '.data.result[].metric.instance'`);
      return names.split('\n').sort();
    };
    await eventually(async () => {
      assert.deepEqual(await instancesOf('up'), pods);
      assert.deepEqual(await instancesOf('count by (instance) ({__name__=~"baton_.+"})'), pods);
    }, SETTLE_MS);
    await control.machine.sh(stopDaemon('prometheus'));
  });
}
