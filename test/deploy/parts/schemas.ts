/**
 * The manifests, their variants and the compose files against the published schemas, which two packages of
 * PyPI bring along.
 */
import assert from 'node:assert/strict';
import { makeFiles } from '../../setup/generated-files.ts';
import { FOLDER, sh, step } from '../steps.ts';

/** The oldest that deploy/kubernetes promises, and the newest of the package. */
const KUBERNETES = ['1.29', '1.37'];
const BIN = `${FOLDER}/python/bin`;
const RENDERED = `${FOLDER}/rendered`;
const MISSPELT = `${FOLDER}/misspelt.yaml`;

await step('install the schemas', () =>
  sh(
    `python3 -m venv ${FOLDER}/python; ${BIN}/pip install kubernetes-validate==1.37.0 check-jsonschema==0.39.0`,
  ),
);

await step('the compose files are valid, and one with a misspelt key is not', async () => {
  const validate = `${BIN}/check-jsonschema --builtin-schema vendor.compose-spec`;
  // The validator does not know the YAML tags of Compose.
  await sh(`sed 's/: !reset /: /' deploy/compose.jails.yaml >${FOLDER}/compose.jails.yaml`);
  await sh(`${validate} deploy/compose.yaml deploy/compose.public.yaml ${FOLDER}/compose.jails.yaml`);
  await sh(`sed s/read_only/readonly/ deploy/compose.yaml >${MISSPELT}`);
  await assert.rejects(sh(`${validate} ${MISSPELT}`), /'readonly'/);
});

await step('render a generated directory, the variants and the Ingress', async () => {
  await makeFiles(['kubernetes', '--isolation', 'none', '--out', `${FOLDER}/generated`]);
  await sh(`mkdir ${RENDERED}; kubectl kustomize ${FOLDER}/generated >${RENDERED}/generated.yaml
    cd deploy/kustomize; cp components/ingress/ingress.yaml ${RENDERED}
    for name in $(dirname */kustomization.yaml); do kubectl kustomize $name >${RENDERED}/$name.yaml; done`);
  // The part `kubernetes` runs the other variants. A patch whose target matches nothing is no error.
  for (const tls of [/HTTPS/, /port: 7300/, /port: 443\s+targetPort: caller/]) {
    assert.match(await sh(`cat ${RENDERED}/generated.yaml`), tls);
    assert.doesNotMatch(await sh(`cat ${RENDERED}/no-tls.yaml`), tls);
  }
});

for (const version of KUBERNETES) {
  await step(
    `all manifests are valid in Kubernetes ${version}, and one with a misspelt key is not`,
    async () => {
      const validate = `${BIN}/kubernetes-validate --strict --quiet -k ${version}`;
      // A kind without a schema is only warned of.
      assert.equal(await sh(`${validate} ${RENDERED}/*.yaml`), '');
      await sh(`sed s/readOnly:/readonly:/ deploy/kubernetes/worker.yaml >${MISSPELT}`);
      await assert.rejects(sh(`${validate} ${MISSPELT}`), /'readonly'/);
    },
  );
}
