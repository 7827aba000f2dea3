/** Chooses the port of a program that receives requests, and the value of its $PORT. */
import type { SandboxSpec } from '../core/model/function.ts';

export interface PortChoice {
  readonly variable: string;
  /** The first of these that accepts connections receives the requests. */
  readonly candidates: readonly number[];
}

/** The part of an image's configuration that concerns ports. */
export interface ImagePorts {
  /** Exposed TCP ports, lowest first. */
  readonly ports: readonly number[];
  /** NAME=VALUE. */
  readonly env: readonly string[];
}

type PortSpec = Pick<SandboxSpec, 'port' | 'env'>;

/** @param assigned the port that the worker has reserved for the sandbox */
export function choosePorts(spec: PortSpec, image: ImagePorts | undefined, assigned: number): PortChoice {
  const ofFunction = portNumber(spec.env.find(({ name }) => name === 'PORT')?.value);
  const ofImage = image && variableOf(image);
  if (spec.port !== undefined)
    return { variable: String(ofFunction ?? ofImage ?? spec.port), candidates: [spec.port] };
  const exposed = image?.ports ?? [];
  if (image !== undefined && ofFunction !== undefined)
    return { variable: String(ofFunction), candidates: [...new Set([ofFunction, ...exposed])] };
  return { variable: String(assigned), candidates: [...new Set([assigned, ...exposed])] };
}

/** One line for the deployment if the choice is a guess, or ignores the function's PORT. */
export function portWarning(
  spec: PortSpec & Pick<SandboxSpec, 'runtime'>,
  image: ImagePorts | undefined,
): string | undefined {
  const written = spec.env.find(({ name }) => name === 'PORT')?.value;
  const isApplied =
    portNumber(written) !== undefined && (spec.runtime === 'image' || spec.port !== undefined);
  if (written !== undefined && !isApplied && spec.runtime !== 'javascript')
    return 'env.PORT is ignored, because baton assigns $PORT; for a fixed port, set port (--port)';
  if (spec.port !== undefined || isApplied || image === undefined) return undefined;
  const ofImage = variableOf(image);
  const exposes = `the image exposes ${image.ports.join(', ')}`;
  const fix = 'set port (--port) to choose';
  // The exposed port may be a proxy in front of the application, or only its metrics.
  if (ofImage !== undefined && image.ports.length > 0 && !image.ports.includes(ofImage))
    return `${exposes} but sets PORT=${ofImage}: baton replaces $PORT, and requests go to whichever port opens first; ${fix}`;
  if (image.ports.length < 2) return undefined;
  return `${exposes}: requests go to $PORT or one of these, whichever opens first; ${fix}`;
}

/**
 * The only port that a late program has opened, from the worker's reason (start-timeout.ts). A port on
 * loopback does not count, since it may be a debugger's.
 */
export function observedPort(reason: string): number | undefined {
  const [, places = ''] = /listens on (.+?), but did not listen on \$PORT /.exec(reason) ?? [];
  const ports = new Set(places.split(', ').map((place) => place.replace(/^(?:0\.0\.0\.0|\[::\]):/, '')));
  return ports.size === 1 ? portNumber([...ports][0]) : undefined;
}

/** @param exposed `ExposedPorts` of an image's configuration */
export function tcpPorts(exposed: Readonly<Record<string, unknown>> | null | undefined): readonly number[] {
  return Object.keys(exposed ?? {})
    .flatMap((port) => portNumber(port.replace(/\/tcp$/, '')) ?? [])
    .toSorted((a, b) => a - b);
}

function variableOf({ env }: ImagePorts): number | undefined {
  return portNumber(env.findLast((variable) => variable.startsWith('PORT='))?.slice('PORT='.length));
}

function portNumber(text = ''): number | undefined {
  return /^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}
