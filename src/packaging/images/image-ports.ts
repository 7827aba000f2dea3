/** Reads an image's ports and command from its configuration. */
import { tcpPorts, type ImagePorts } from '../../sandbox/process/port-choice.ts';

interface Configuration {
  readonly config?: {
    readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
    readonly Env?: readonly string[] | null;
    readonly Entrypoint?: readonly string[] | null;
    readonly Cmd?: readonly string[] | null;
  } | null;
}

/** @param json the output of `skopeo inspect --config` */
export function imagePortsOf(json: string): ImagePorts {
  const { config } = JSON.parse(json) as Configuration;
  return { ports: tcpPorts(config?.ExposedPorts), env: config?.Env ?? [] };
}

/** @param json as for {@link imagePortsOf} */
export function imageCommandOf(json: string): readonly string[] {
  const { config } = JSON.parse(json) as Configuration;
  return [...(config?.Entrypoint ?? []), ...(config?.Cmd ?? [])];
}
