/** A function's routes, the names of its secrets, and its keys. */
import type { VNode } from 'preact';
import { functionPath, type api } from '../../lib/api.ts';
import { usePoll } from '../../lib/poll.ts';
import { Certificates } from '../../parts/certificates.tsx';
import { Badge, Card, Time } from '../../parts/layout.tsx';
import { Await, Empty } from '../../parts/states.tsx';
import { Table } from '../../parts/table.tsx';
import { Configuration } from './configuration.tsx';
import type { TabProps } from './tab.ts';

interface Route {
  readonly route: string;
  readonly stripPrefix?: boolean;
  readonly async?: boolean;
}

/** Over HTTP, a function's `spec` has the keys of a project file. */
export function routesOf({ spec = {} }: { spec?: object | undefined }): readonly Route[] {
  const { routes = [] } = spec as { routes?: readonly (string | Route)[] };
  return routes.map((one) => (typeof one === 'string' ? { route: one } : one));
}

export function Settings({ fn }: TabProps): VNode {
  return (
    <>
      <div class="columns">
        <Card title="Routes">
          <Table noun="route" columns={['Address', 'Kind']}>
            {routesOf(fn).map(({ route, stripPrefix, async }) => (
              <tr key={route}>
                <td>
                  <code>{route}</code>
                </td>
                <td class="number">
                  {async ? 'asynchronous route' : 'route'}
                  {stripPrefix && ', prefix stripped'}
                </td>
              </tr>
            ))}
            {fn.hostUrl && (
              <tr key={fn.hostUrl}>
                <td>
                  <code>{fn.hostUrl}</code>
                </td>
                <td class="number">host name</td>
              </tr>
            )}
            {fn.urls.map((url) => (
              <tr key={url}>
                <td>
                  <code>{url}</code>
                </td>
                <td class="number muted">data plane</td>
              </tr>
            ))}
          </Table>
        </Card>
        <Secrets name={fn.name} />
      </div>
      <Certificates of={fn.name} />
      <Configuration fn={fn} />
    </>
  );
}

function Secrets({ name }: { name: string }): VNode {
  const secrets = usePoll<api.ListSecretsReply>(`${functionPath(name)}/secrets`, 5_000);
  return (
    <Card title="Secrets">
      <Await of={secrets}>
        {({ rows }) =>
          rows.length === 0 ? (
            <Empty icon="key" title="No secrets" command={`baton secret set ${name} KEY`} />
          ) : (
            <Table noun="secret" columns={['Name', 'Version', 'Updated']}>
              {rows.map(({ key, state, version, updatedMs }) => (
                <tr key={`${key} ${state}`}>
                  <th scope="row">
                    <code>{key}</code> {state !== 'live' && <Badge tone="warn">{state}</Badge>}
                  </th>
                  <td class="number">{version}</td>
                  <td class="number">
                    <Time at={updatedMs} />
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Await>
    </Card>
  );
}
