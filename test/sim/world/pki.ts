import { createHash } from 'node:crypto';
import type {
  CertificateTools,
  NodeKey,
} from '../../../actors/node/membership/certificate/certificate-issuer.ts';
import type { LocalCaTools } from '../../../domain/managers/ca/ports.ts';
import { wantedRootPem } from '../../../domain/managers/ca/signing.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { NodeTls } from '../../../domain/model/objects.ts';
import type { NodeRole } from '../../../domain/model/spec.ts';
import type { Random } from '../../../simulation/random.ts';

/** A root is its text, and so is a key: nothing is signed here, and nobody lies. */
export interface Certificate {
  readonly nodeId: string;
  readonly issuer: string;
  readonly key: string;
  readonly role: NodeRole;
}
export const pinOf = (key: string): string => createHash('sha256').update(key).digest('hex');

/** As a command takes a public key. */
export const keyText = (key: string): string => Buffer.from(key).toString('base64');

export const tlsOf = ({ issuer }: Pick<Certificate, 'issuer'>): NodeTls => ({
  trustRoot: issuer,
  issuerSubject: issuer,
  issuerPublicKey: issuer,
});

export const simulatedCa = (random: Random): LocalCaTools => ({
  normalize: (pem) => pem,
  newRoot: () => {
    const certPem = `root ${random.id()}`;
    return { certPem, keyPem: `key of ${certPem}` };
  },
  readRoot: () => ({ ok: false, text: 'roots of users are not simulated' }),
  issuerOf: (rootPem) => ({ subject: rootPem, publicKey: rootPem }),
  crossSign: (_, certPem) => `cross ${certPem}`,
});

/** What a node sends to get a certificate for a key. */
export const requestText = (nodeId: string, key: string): string => JSON.stringify({ nodeId, key });
export const certificateText = (certificate: Certificate): string => JSON.stringify(certificate);
export const certificateFrom = (text: string): Certificate => JSON.parse(text) as Certificate;

interface Request extends NodeKey {
  readonly nodeId: string;
  readonly asked: string;
}
const nodeKeyOf = (key: string): NodeKey => ({ key: keyText(key), pin: pinOf(key) });

/** Gives certificates of this world. */
export const certificateTools: CertificateTools<Request> = {
  tokenMatches: (given, expected) => given === expected,
  request: (text) => {
    const { nodeId, key } = JSON.parse(text) as Pick<Certificate, 'nodeId' | 'key'>;
    return { nodeId, asked: key, ...nodeKeyOf(key) };
  },
  holder: (der, roots) => {
    const { nodeId, role, key, issuer } = certificateFrom(Buffer.from(der).toString());
    if (!roots.includes(issuer))
      throw new Fault('Unauthenticated', 'the certificate is refused: unknown-issuer');
    return { nodeId, role, ...nodeKeyOf(key) };
  },
  provedBy: (_, proof, keys) => {
    const key = Buffer.from(proof, 'base64').toString();
    return keys.includes(proof) ? nodeKeyOf(key) : undefined;
  },
  sign: (cluster, nodeId, role, { asked }) =>
    role === 'client'
      ? Promise.reject(new Fault('Unimplemented', 'clients of the bus are not simulated'))
      : Promise.resolve(
          certificateText({ nodeId, role, key: asked, issuer: wantedRootPem(cluster) }),
        ),
};
