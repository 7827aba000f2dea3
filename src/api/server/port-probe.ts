/**
 * The leader's check that the other hosts can reach the ports of a host that asks to join. That host has put
 * a nonce, a random text, into its request, and sends it to whoever connects to one of its ports. Receiving
 * the nonce also shows that the address leads to that host. The check sends no data, and reveals only whether
 * the nonce arrived.
 */
import { connectTo } from '../../tls/connect.ts';

const TIMEOUT_MS = 5_000;

/** Connects to each port, and returns those that do not send the nonce. */
export async function closedPortsOf(
  host: string,
  ports: readonly number[],
  nonce: string,
): Promise<number[]> {
  const isOpen = await Promise.all(ports.map((port) => sendsNonce(host, port, nonce)));
  return ports.filter((_port, i) => isOpen[i] !== true);
}

async function sendsNonce(host: string, port: number, nonce: string): Promise<boolean> {
  let received = '';
  try {
    for await (const bytes of connectTo({ host, port, signal: AbortSignal.timeout(TIMEOUT_MS) })) {
      received += String(bytes);
      if (received.length >= nonce.length) break;
    }
  } catch {
    return false;
  }
  return received === nonce;
}
