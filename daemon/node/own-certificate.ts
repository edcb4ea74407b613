import { createPublicKey } from 'node:crypto';
import { Replica } from '../../actors/manager/replica/replica.ts';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import {
  authorityOf,
  certificateLifeMs,
  trustedRootsPem,
} from '../../domain/managers/ca/signing.ts';
import type { Node } from '../../domain/model/objects.ts';
import type { View } from '../../domain/store/view.ts';
import { Authority, privateKeyFromPem, publicKeyPin, readCertificate } from '../../pki/mod.ts';
import type { Report } from '../../lib/report.ts';
import { journalOf } from './generation.ts';
import type { Certificates, NodeFiles } from './node-files.ts';

export const hasExpired = (files: NodeFiles): boolean =>
  readCertificate(files.certificate('node')).notAfterMs < Date.now();

/** Returns the `keys` and `pins` by which the state identifies a manager that has issued its first certificate itself. */
export const keysOfCertificate = (pem: string): Pick<Node, 'keys' | 'pins'> => ({
  keys: [{ key: readCertificate(pem).publicKeyDer.toString('base64'), seenAt: Date.now() }],
  pins: [publicKeyPin(pem)],
});

/** Issues a certificate for this manager's current key. Returns undefined with an external CA, or if the node is not a manager. */
export function ownCertificate(
  view: View,
  { nodeId }: NodeIdentity,
  key: string,
): Certificates | undefined {
  const cluster = view.cluster();
  if (cluster === undefined) return undefined;
  const material = authorityOf(cluster);
  if (material === undefined || view.node(nodeId)?.role !== 'manager') return undefined;
  const node = new Authority(material).signNode({
    nodeId,
    role: 'manager',
    publicKey: createPublicKey(privateKeyFromPem(key)),
    validityMs: certificateLifeMs(cluster),
    nowMs: Date.now(),
  });
  return { node, key, root: trustedRootsPem(cluster) };
}

/** Replaces an expired certificate before a manager starts, because it could not reach its own server. */
export async function replaceExpiredCertificate(
  files: NodeFiles,
  identity: NodeIdentity,
  report: Report,
): Promise<void> {
  if (!hasExpired(files)) return;
  const journal = journalOf(files, identity.generation);
  const { store } = await Replica.open(journal);
  await journal.close();
  const own = ownCertificate(store, identity, files.certificate('key'));
  if (own !== undefined) files.writeCertificates(own);
  if (own === undefined) report('certificate_expired', {}, 'warn');
  else report('certificate_mended', {});
}
