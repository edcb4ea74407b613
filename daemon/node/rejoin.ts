import type { NodeIdentity } from '../../actors/node/identity.ts';
import { firstOf } from '../../actors/node/membership/join/joining.ts';
import { dockerTexts } from '../../actors/node/membership/swarm-texts.ts';
import { Fault } from '../../domain/common/errors.ts';
import type { JoinRequest } from '../../domain/managers/membership/requests.ts';
import { createRequest, privateKeyFromPem } from '../../pki/mod.ts';
import { rejoinThrough, tokenFrom } from './join-cluster.ts';
import type { NodeFiles } from './node-files.ts';

/** Returns a node with an expired certificate to its cluster, by a join token and its last key. Throws a `Fault`. */
export async function rejoin(
  files: NodeFiles,
  { nodeId, clusterId }: NodeIdentity,
  { joinToken, remoteAddrs }: JoinRequest,
  signal: AbortSignal,
): Promise<void> {
  const token = tokenFrom(joinToken);
  const key = files.beginRenewal();
  const claim = { clusterId, nodeId, requestPem: createRequest(privateKeyFromPem(key)) };
  const lastKey = privateKeyFromPem(files.certificate('key'));
  try {
    const grant = await firstOf(remoteAddrs, (addr) =>
      rejoinThrough(addr, { token, text: joinToken }, claim, lastKey, signal),
    );
    files.writeCertificates({
      node: grant.certificate,
      key,
      root: grant.roots,
    });
    files.writeManagers(grant.managers);
  } catch (error) {
    if (!(error instanceof Fault)) throw error;
    // The user ran `docker swarm join` on a member, so the message begins with Docker's "already part of a swarm" error.
    const reason = `${dockerTexts.inSwarm} The cluster rejected its request to rejoin: ${error.message}`;
    throw new Fault(error.code, reason, error.origin);
  }
}
