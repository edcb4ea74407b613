import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'nats';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { parseJson } from '../../lib/parse-json.ts';
import { Swarm } from '../../sdk/mod.ts';
import { portFinding } from './other-nodes.ts';

const renewAdvice = 'on a manager: natswarm client renew DIR, or create another one';
const timeoutMs = 5_000;
const expiryWarningMs = 7 * 24 * 3_600_000;

interface Files extends BusTls {
  readonly id: string;
  readonly servers: readonly string[];
}

/** Checks what the bus client in `dir` needs to reach the managers: its files, certificate, connections and permissions. */
export async function clientFindings(dir: string): Promise<readonly Finding[]> {
  let files: Files;
  try {
    const file = (name: string): string => readFileSync(join(dir, name), 'utf8');
    const known = parseJson(file('client.json')) as Pick<Files, 'id' | 'servers'>;
    files = { ...known, cert: file('cert.pem'), key: file('key.pem'), ca: file('ca.pem') };
  } catch (error) {
    const todo = 'specify the directory written by natswarm client create';
    return [{ id: 'client-files', of: 'files', verdict: 'bad', said: errorText(error), todo }];
  }
  const byManager = await Promise.all(
    files.servers.map((server) => managerFindings(server, files)),
  );
  const certificate = certificateFinding(files, Date.now());
  const canConnect = byManager.some((findings) =>
    findings.every(({ verdict }) => verdict === 'ok'),
  );
  if (!canConnect) return [certificate, ...byManager.flat()];
  // One reachable manager is enough, so failures at the others are only warnings.
  const others = byManager
    .flat()
    .map((one): Finding => (one.verdict === 'bad' ? { ...one, verdict: 'warning' } : one));
  return [certificate, ...others, await permissionsFinding(dir)];
}

/** Checks the client's certificate locally, because managers report every problem with it only as "Authorization Violation". */
function certificateFinding({ cert, key, ca }: Files, now: number): Finding {
  const check = { id: 'client-certificate', of: 'certificate' };
  const bad = (said: string, todo = renewAdvice): Finding => ({
    ...check,
    verdict: 'bad',
    said,
    todo,
  });
  try {
    const certificate = new X509Certificate(cert);
    const end = Date.parse(certificate.validTo);
    if (now < Date.parse(certificate.validFrom))
      return bad(`is valid from ${certificate.validFrom}`, 'set the clock of this machine');
    if (now > end) return bad(`expired on ${certificate.validTo}`);
    if (!certificate.checkPrivateKey(createPrivateKey(key))) return bad('does not match the key');
    const roots = ca.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? [];
    if (!roots.some((root) => certificate.verify(new X509Certificate(root).publicKey)))
      return bad('was not issued by the cluster whose root is in ca.pem');
    const said = `valid until ${certificate.validTo}`;
    return end - now < expiryWarningMs
      ? { ...check, verdict: 'warning', said, todo: renewAdvice }
      : { ...check, verdict: 'ok', said };
  } catch (error) {
    return bad(errorText(error));
  }
}

async function managerFindings(server: string, files: Files): Promise<readonly Finding[]> {
  const host = server.slice(0, server.lastIndexOf(':'));
  const reachability = await portFinding('bus-port', host, server, 'the bus of a manager');
  if (reachability.verdict !== 'ok') return [reachability];
  const { id, cert, key, ca } = files;
  const tls = { cert, key, ca, servername: 'swarm-manager' };
  const check = { id: 'client-login', of: `manager ${server}` };
  try {
    const connection = await connect({
      servers: [server],
      tls,
      inboxPrefix: `_INBOX_${id}`,
      reconnect: false,
      timeout: timeoutMs,
    });
    await connection.close();
    return [reachability, { ...check, verdict: 'ok', said: 'accepts the client' }];
  } catch (error) {
    const said = errorText(error);
    const todo = said.includes('uthorization')
      ? 'on a manager: natswarm client ls shows the accepted clients. If this one is listed, run: natswarm client renew DIR'
      : 'if the root CA has been rotated (docker swarm ca --rotate), run on a manager: natswarm client renew DIR; otherwise check that ca.pem belongs to this cluster and that no proxy intercepts the connection';
    return [reachability, { ...check, verdict: 'bad', said, todo }];
  }
}

async function permissionsFinding(dir: string): Promise<Finding> {
  const check = { id: 'client-permissions', of: 'rights' };
  const swarm = await Swarm.connect(dir);
  try {
    const { Name, Allow } = await swarm.call('client.self', {});
    return { ...check, verdict: 'ok', said: `${Name} may: ${Allow.join(', ')}` };
  } catch (error) {
    return { ...check, verdict: 'bad', said: errorText(error) };
  } finally {
    await swarm.close();
  }
}
