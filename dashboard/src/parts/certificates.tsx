/**
 * The certificates that callers see, and the hosts that wait for one. A cluster without any shows nothing.
 */
import type { VNode } from 'preact';
import { withQuery, type api } from '../lib/api.ts';
import { dateTime } from '../lib/format.ts';
import { usePoll } from '../lib/poll.ts';
import { Badge, Card, Cut, type Tone } from './layout.tsx';
import { Table } from './table.tsx';

const ROWS = 50;
const TONES: Readonly<Record<string, Tone>> = {
  valid: 'good',
  unused: 'plain',
  ordering: 'accent',
  failed: 'bad',
  expired: 'bad',
};

/** @param of a function; undefined: the whole cluster */
export function Certificates({ of }: { of?: string }): VNode | null {
  const { data } = usePoll<api.ListCertificatesReply>(
    withQuery('/v1/certificates', { function: of, pageSize: ROWS }),
    5_000,
  );
  if (data === undefined || data.rows.length === 0) return null;
  return (
    <Card title="Certificates">
      <Table noun="certificate" columns={['Name', 'State', '~Detail', '~Expires']}>
        {data.rows.map(({ name, names, id, state, reason, issuer, expiresMs }) => (
          <tr key={`${name} ${id}`}>
            <th scope="row">
              <code>{name}</code>
              {names.length > 1 && ` and ${names.length - 1} more`}
              <small class="narrow">{reason || (expiresMs && `expires ${dateTime(expiresMs)}`)}</small>
            </th>
            <td>
              <Badge tone={TONES[state] ?? 'warn'}>{state.replaceAll('-', ' ').replace('dns', 'DNS')}</Badge>
            </td>
            <td class="wide">{reason || issuer}</td>
            <td class="number wide">{expiresMs && dateTime(expiresMs)}</td>
          </tr>
        ))}
      </Table>
      {data.nextPageToken && (
        <Cut>
          These are the first {ROWS}; <code>baton cert list</code> shows all.
        </Cut>
      )}
    </Card>
  );
}
