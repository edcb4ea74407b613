import { X509Certificate } from 'node:crypto';
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { getJson, operationsAt } from '../../client/client.ts';
import { rootPermissionsIn } from '../../domain/interface/clients/permissions.ts';
import { shellWord } from '../../domain/common/shell.ts';
import {
  createRequest,
  generateKeys,
  privateKeyFromPem,
  privateKeyToPem,
  readCertificate,
} from '../../pki/mod.ts';
import { clientFindings } from '../doctor/client.ts';
import { renderFindings } from '../doctor/finding.ts';
import { isOwnFile, ownFolder, requireFree, writeOwnFile } from '../../client/new-file.ts';
import { parseJson } from '../../lib/parse-json.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';

/** What a manager issues to a bus client: its ID, its certificate, the trusted roots and the managers' bus addresses. */
type Grant = ResponseOf<'client.create'>;
export interface CreateOptions {
  readonly host?: string;
  readonly allow: readonly string[];
  readonly replace?: boolean;
  readonly ssh?: boolean;
}

/** Runs `natswarm client create`: registers a bus client and writes its credentials to `dir`. */
export async function create(
  name: string,
  dir: string,
  { allow, host, replace: isForced = false }: CreateOptions,
): Promise<string> {
  const file = ownFolder(dir);
  // The credentials of a removed client are useless, so they are overwritten without `--replace`.
  const replace = isForced || (await isOfRemovedClient(file, host));
  if (!replace) for (const one of grantFiles) requireFree(file(one));
  const { privateKey } = generateKeys();
  const spec = { Name: name, Labels: {}, Allow: allow, Request: createRequest(privateKey) };
  const grant = await operationsAt(host)('client.create', { spec });
  try {
    writeGrant(dir, grant, privateKeyToPem(privateKey), replace);
  } catch (error) {
    // The private key could not be saved, so the new client is unusable.
    await operationsAt(host)('client.remove', { id: grant.ID });
    throw error;
  }
  const rootPermissions = rootPermissionsIn(allow);
  if (rootPermissions.length > 0)
    process.stderr.write(
      `Warning: with ${rootPermissions.join(', ')}, ${name} can run its own programs, write to the nodes' files or promote nodes. Treat it as root on every node. For less, allow single operations such as service.scale:NAME.\n`,
    );
  return `${name} created. Its credentials are in ${dir}. To try them: natswarm events ${shellWord(dir)}`;
}

/** Reports whether the directory holds the credentials of a client that was removed from this swarm. */
async function isOfRemovedClient(
  file: (name: string) => string,
  host: string | undefined,
): Promise<boolean> {
  const present = grantFiles.map(file).filter((path) => lstatSync(path, { throwIfNoEntry: false }));
  if (!present.every(isOwnFile)) return false;
  let owner: { readonly id: unknown; readonly clusterId: unknown };
  try {
    const cert = readFileSync(file('cert.pem'), 'utf8');
    if (
      !new X509Certificate(cert).checkPrivateKey(
        privateKeyFromPem(readFileSync(file('key.pem'), 'utf8')),
      )
    )
      return false;
    const { id } = parseJson(readFileSync(file('client.json'), 'utf8')) as typeof owner;
    owner = { id, clusterId: readCertificate(cert).clusterId };
  } catch {
    // The files are missing, or natswarm did not write them.
    return false;
  }
  const swarm = await getJson<Pick<Grant, 'ID'>>(host, '/swarm');
  const clients = await operationsAt(host)('client.list', {});
  return owner.clusterId === swarm.ID && !clients.some(({ ID }) => ID === owner.id);
}

/** Runs `natswarm client renew`: replaces the certificate in `dir` with a new one for the same key. */
export async function renew(dir: string, host: string | undefined): Promise<string> {
  const readCredential = (name: string): string => readFileSync(join(dir, name), 'utf8');
  const { id } = parseJson(readCredential('client.json')) as { readonly id: string };
  const key = readCredential('key.pem');
  const request = createRequest(privateKeyFromPem(key));
  const grant = await operationsAt(host)('client.certify', { id, request });
  writeGrant(dir, grant, key, true);
  return `Renewed the certificate in ${dir}. The client will use it when it reconnects.`;
}

/** Runs `natswarm client check`: tests the credentials in `dir`, and sets exit code 1 on failure. */
export async function check(dir: string): Promise<string> {
  const findings = await clientFindings(dir);
  if (findings.some(({ verdict }) => verdict === 'bad')) process.exitCode = 1;
  return renderFindings(findings, 'this client');
}

/** Returns a context for the `nats` CLI, as specified in ADR-21 of github.com/nats-io/nats-architecture-and-design. */
const natsContext = (dir: string, { ID, Servers }: Grant) => ({
  description: `natswarm client ${ID}`,
  // The `nats` CLI checks the URL's host name against the managers' certificates, which have the name `swarm-manager`.
  url: [
    ...new Set(Servers.map((server) => `tls://swarm-manager:${server.split(':').at(-1)}`)),
  ].join(),
  cert: join(dir, 'cert.pem'),
  key: join(dir, 'key.pem'),
  ca: join(dir, 'ca.pem'),
  inbox_prefix: `_INBOX_${ID}`,
});

const grantFiles = ['ca.pem', 'cert.pem', 'key.pem', 'client.json', 'nats.json'] as const;

function writeGrant(dir: string, grant: Grant, key: string, isReplacing: boolean): void {
  const file = ownFolder(dir);
  const write = (name: (typeof grantFiles)[number], text: string): void =>
    writeOwnFile(file(name), text, isReplacing);
  write('ca.pem', grant.Roots);
  write('cert.pem', grant.Certificate);
  write('key.pem', key);
  const writeJson = (name: (typeof grantFiles)[number], value: object): void =>
    write(name, `${JSON.stringify(value, undefined, 2)}\n`);
  writeJson('client.json', { id: grant.ID, servers: grant.Servers });
  writeJson('nats.json', natsContext(dir, grant));
}
