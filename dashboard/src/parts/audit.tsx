/** The latest rows of the audit list. */
import type { VNode } from 'preact';
import { withQuery, type api } from '../lib/api.ts';
import { usePoll } from '../lib/poll.ts';
import { href, hrefWith, usePlace } from '../lib/router.ts';
import { Badge, Card, Time } from './layout.tsx';
import { Await, Empty } from './states.tsx';
import { Table } from './table.tsx';

const ROWS = 10;
const MORE_ROWS = 500;

/** Newest first. @param props.name of a function; omitted: all changes */
export function Audit({ name }: { name?: string }): VNode {
  const isLong = usePlace().query['changes'] === 'more';
  const query = { object: name, limit: isLong ? MORE_ROWS : ROWS };
  const audit = usePoll<api.ListAuditReply>(withQuery('/v1/audit', query), 5_000);
  return (
    <Card title="Audit list">
      <Await of={audit}>
        {({ rows, truncated }) => (
          <>
            {rows.length === 0 ? (
              <Empty icon="clock" title="No recorded changes" />
            ) : (
              <Table noun="change" isHistory columns={['Change', '~Detail', 'Token', 'Time']}>
                {rows.toReversed().map((row) => (
                  <Row key={Object.values(row).join()} row={row} isLinked={name === undefined} />
                ))}
              </Table>
            )}
            {truncated && (
              <footer>
                {isLong ? (
                  <p class="muted">
                    These are the last {MORE_ROWS} changes; <code>baton audit {name}</code> has the earlier
                    ones.
                  </p>
                ) : (
                  <a class="button" href={hrefWith({ changes: 'more' })}>
                    Earlier changes
                  </a>
                )}
              </footer>
            )}
          </>
        )}
      </Await>
    </Card>
  );
}

function Row({ row, isLinked }: { row: api.AuditRow; isLinked: boolean }): VNode {
  const { wallMs, token, action, object, revision } = row;
  const detail = [revision && `revision ${revision}`, row.detail].filter(Boolean).join(': ');
  return (
    <tr class="change">
      <th scope="row">
        <Badge tone={/delete|revoke|remove|purge|rollback/.test(action) ? 'warn' : 'plain'}>{action}</Badge>{' '}
        {isLinked && row.function !== '' ? (
          <a href={href(['functions', object, 'revisions'])}>{object}</a>
        ) : (
          object
        )}
        <small class="narrow">{detail}</small>
      </th>
      <td class="wide">{detail}</td>
      <td>{token}</td>
      <td class="number">
        <Time at={wallMs} />
      </td>
    </tr>
  );
}
