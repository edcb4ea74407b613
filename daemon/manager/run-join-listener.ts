import type { NodeIdentity } from '../../actors/node/identity.ts';
import type { JoinHandler } from '../../actors/node/manager/ports.ts';
import { listenForJoins } from '../../api/listeners/join-listener.ts';
import type { Report } from '../../lib/report.ts';
import { listenHost, tlsOf } from '../wiring.ts';
import type { NodeFiles } from '../node/node-files.ts';

/** Serves a manager's join requests over HTTPS. */
export async function runJoinListener(
  files: NodeFiles,
  handler: JoinHandler,
  { listenAddr }: NodeIdentity,
  log: Report,
): Promise<{ close(): Promise<void> }> {
  const host = listenHost(listenAddr);
  const port = Number(listenAddr.slice(listenAddr.lastIndexOf(':') + 1));
  const listener = await listenForJoins({ host, port, tls: tlsOf(files), handler, log });
  const takeCertificate = (): void => listener.setCertificate(tlsOf(files));
  const forget = files.onCertificates(takeCertificate);
  // The certificate may have changed while the listener was starting.
  takeCertificate();
  return {
    close: async () => {
      forget();
      await listener.close();
    },
  };
}
