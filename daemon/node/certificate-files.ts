import type { Issued } from '../../actors/node/membership/certificate/issued.ts';
import type { CertificateDisk } from '../../actors/node/membership/certificate/node-renewal.ts';
import { createRequest, privateKeyFromPem, readCertificate } from '../../pki/mod.ts';
import type { Certificates, NodeFiles } from './node-files.ts';

/**
 * Implements the `CertificateDisk` port, which reads and renews the certificate in the node's files.
 * @param issueOwnCertificate returns a certificate that this manager issues for itself, or undefined if it cannot
 */
export const certificateFiles = (
  files: NodeFiles,
  issueOwnCertificate: () => Certificates | undefined,
): CertificateDisk<Issued> => ({
  held() {
    const { notBeforeMs, notAfterMs, role } = readCertificate(files.certificate('node'));
    const { issuerSubject, issuerPublicKey } = files.tls();
    return {
      notBefore: notBeforeMs,
      notAfter: notAfterMs,
      role: role === 'manager' ? 'manager' : 'worker',
      issuer: { subject: issuerSubject, publicKey: issuerPublicKey },
    };
  },
  hasBegun: () => files.pendingKey() !== undefined,
  begin() {
    const key = files.beginRenewal();
    return { key, request: createRequest(privateKeyFromPem(key)) };
  },
  isPending: ({ key }) => files.pendingKey() === key,
  // Stores the certificate that a manager has issued for the pending key.
  take: ({ key }, { certificate, roots }) =>
    files.writeCertificates({ node: certificate, key, root: roots }),
  // Replaces an expired certificate by one that this manager signs itself. Returns whether that was possible.
  takeOwn() {
    const issued = issueOwnCertificate();
    if (issued !== undefined) files.writeCertificates(issued);
    return issued !== undefined;
  },
});
