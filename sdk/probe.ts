import { probeName } from '../domain/interface/clients/probe.ts';
import { addressOf, type ClientTls, handshake, ServerRefusal } from './handshake.ts';

export interface ProbeResult {
  readonly server: string;
  /**
   * `removed`: the client was removed from the swarm. `rejected`: one side does not accept the other's certificate in TLS. `denied`: the
   * server refuses the login, which may be temporary, as when a manager is starting.
   */
  readonly outcome: 'accepted' | 'removed' | 'rejected' | 'denied' | 'unreachable';
  /** An error code, such as `ECONNREFUSED`. */
  readonly detail: string;
}

const timeoutMs = 3_000;
/** OpenSSL's codes for a failed verification, and the TLS alerts that a server sends after one. */
const rejection = /CERT|UNKNOWN_CA|UNABLE_TO_VERIFY|DECRYPT_ERROR/;

/** Tries to connect to one manager, and reports why that fails. Never rejects. */
export async function probe(
  server: string,
  id: string,
  tls: ClientTls,
  signal: AbortSignal,
): Promise<ProbeResult> {
  // Under this connection name, managers admit even a removed client, but without permissions. The subscription then reveals that.
  const hello = JSON.stringify({ name: probeName, verbose: false });
  const commands = [`CONNECT ${hello}`, `SUB _INBOX_${id}.probe 1`];
  try {
    const { socket } = await handshake(addressOf(server), { tls, commands, timeoutMs }, signal);
    socket.destroy();
    return { server, outcome: 'accepted', detail: 'accepted' };
  } catch (error) {
    if (error instanceof ServerRefusal) {
      const outcome = /^Permissions Violation/i.test(error.message) ? 'removed' : 'denied';
      return { server, outcome, detail: 'not authorized' };
    }
    const { code = 'ECONNRESET' } = error as { readonly code?: string };
    return { server, outcome: rejection.test(code) ? 'rejected' : 'unreachable', detail: code };
  }
}
