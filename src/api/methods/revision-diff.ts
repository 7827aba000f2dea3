/**
 * The record (see call.ts) of the API call that lists the keys in which two revisions of a function differ. A
 * `view` token does not see the values of variables.
 */
import type { FunctionSpec } from '../../core/model/function.ts';
import { hasRole } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { unknownFunction } from '../errors.ts';
import { comparedDocuments } from '../resources/documents/compared-revisions.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { changedValues } from '../resources/documents/spec-changes.ts';
import { toFunctionDocument } from '../resources/documents/spec.ts';
import type { Call } from './call.ts';
import { wholeNumber } from './http-input.ts';

export const diffRevisions: Call<'diffRevisions'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/functions/{name}/diff',
      summary: 'Lists the keys that differ between two revisions, with their values',
      query: {
        from: wholeNumber('number of a revision; omitted: the retained one before `to`, if any'),
        to: wholeNumber('number of a revision; omitted: the latest'),
      },
    },
  ],
  async handle(request, { backend, by }) {
    const name = reachedName(by, request.name);
    const { revisions } = (await backend.read()).get(name) ?? {};
    if (revisions === undefined) throw unknownFunction(name);
    const versionOf = (number: number): { name: FunctionName; spec: FunctionSpec } => {
      const revision = revisions.find((one) => one.number === number);
      if (revision !== undefined) return { name, spec: revision.spec };
      throw new BatonError('not-found', `${name} has no revision ${number}`, {
        hint: `list them with baton revisions ${name}`,
      });
    };
    // The number 0 stands for an omitted revision. If `from` is still 0, there is no earlier one, and all
    // keys are listed as new.
    const to = request.to || (revisions.at(-1)?.number ?? 0);
    const from = request.from || (revisions.findLast(({ number }) => number < to)?.number ?? 0);
    const [before, after] =
      from === 0
        ? [{}, toFunctionDocument(versionOf(to))]
        : comparedDocuments(versionOf(from), versionOf(to));
    const rows = changedValues(before, after).map((row) =>
      row.key.startsWith('env.') && !hasRole(by, 'deploy')
        ? { key: row.key, before: row.before && '"(hidden)"', after: row.after && '"(hidden)"' }
        : row,
    );
    return { from, to, rows };
  },
};
