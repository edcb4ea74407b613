/** SMTP and HTTP details of alert delivery, and explanations of their errors. No text quotes a URL or a response. */

const isDomainName = (name: string): boolean =>
  /^(?:[a-z0-9][a-z0-9-]*\.)+[a-z][a-z0-9-]*$/i.test(name) && !/^localhost\./i.test(name);

/**
 * Returns the name to send with SMTP's EHLO.
 * Large relays refuse `[127.0.0.1]`, `localhost` and names without a dot, and recommend the sender's domain.
 */
export function ehloName(hostname: string, from: string): string {
  const site = `http://${from.slice(from.indexOf('@') + 1)}`;
  // URL converts an international domain to ASCII
  const domain = URL.canParse(site) ? new URL(site).hostname : '';
  return [hostname, domain, `${hostname}.localdomain`].find(isDomainName) ?? 'natswarm.localdomain';
}

const trust = (whose: string): string =>
  `Set NODE_EXTRA_CA_CERTS in /etc/default/natswarm on each manager to a file with ${whose}, and restart natswarm`;
const selfSigned = `is self-signed. ${trust('that certificate')}`;
const unknownCa = `is from an unknown CA. ${trust("the CA's certificate")}`;
const certificateProblems: Readonly<Record<string, string>> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: selfSigned,
  SELF_SIGNED_CERT_IN_CHAIN: unknownCa,
  UNABLE_TO_GET_ISSUER_CERT: unknownCa,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownCa,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownCa,
  CERT_HAS_EXPIRED: 'has expired. Renew it',
  CERT_NOT_YET_VALID: 'is not valid yet. Check the clocks of the server and the managers',
  ERR_TLS_CERT_ALTNAME_INVALID: 'is for another host. Use a name from the certificate in the URL',
};

/**
 * Explains a failed connection to an alert target, with the remedy.
 * @param code The error code of Node.js or nodemailer.
 * @param reply The SMTP reply code.
 * @param server The kind of server. A `relay` is a mail server that is sent no password.
 */
export function connectionError(
  code: string | undefined,
  reply: number | undefined,
  server: 'http' | 'mail' | 'relay',
): string {
  const problem = certificateProblems[code ?? ''];
  const bypass = server === 'relay' ? '. To skip the check, append ?tls=unverified to the URL' : '';
  if (problem !== undefined) return `the server's TLS certificate ${problem}${bypass}`;
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER')
    return "the server does not use TLS on this port. Check the URL's scheme and port";
  if (code === 'ETLS' && reply !== undefined)
    return `the server does not offer STARTTLS (${reply}), and a password is only sent over TLS. Use a port with TLS, or smtps:// for port 465`;
  const codes = [code, reply].filter(Boolean).join(' ');
  const failure = `the connection or the login has failed${codes && ` (${codes})`}`;
  if (code !== 'ETIMEDOUT') return failure;
  const tls =
    server === 'http' ? '' : '. A mail server that expects TLS from the start needs smtps://';
  return `${failure}. Check the port and the firewall${tls}`;
}

/** Failures that Healthchecks.io reports with the status 200, by response body. Only the body distinguishes them from a success. */
const ignoredPings: ReadonlyMap<string, string> = new Map([
  ['OK (not found)', 'the check was not found. Compare the URL with the ping URL of the check'],
  ['OK (rate limited)', 'the ping was rate limited and ignored. Give this target its own check'],
]);

export const errorInBody = (body: string): string | undefined => ignoredPings.get(body.trim());
