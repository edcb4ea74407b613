/** The administrator's commands for SSH keys: `natswarm client create --ssh` and `natswarm client authorize`. */
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '../../client/client.ts';
import { requireFree, writeOwnFile } from '../../client/new-file.ts';
import { withProgress } from '../../client/progress.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { listed } from '../../domain/common/words.ts';
import { checkKeyPermissions } from '../../domain/interface/clients/keys.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { failureOf, runProcess } from '../../lib/process.ts';
import type { Member } from '../../workflows/node/members.ts';
import type { Summary } from '../../workflows/summary.ts';
import type { CreateOptions } from '../bus/credentials.ts';
import { checkLogin, type Login } from './login-check.ts';

type Managers = ResponseOf<'client.authorize'>;

const hostsOf = (managers: readonly { readonly Hostname: string }[]): string =>
  listed(
    managers.map(({ Hostname }) => Hostname),
    managers.length,
  );
const isAuthorized = ({ Missing, Error: error }: Managers[number]): boolean =>
  Missing?.length === 0 && error === undefined;

/** Creates a key, writes it to `file`, authorizes it on the managers, and tries whether it gets a shell there. */
export async function createKey(
  name: string,
  file: string,
  options: CreateOptions,
): Promise<Summary> {
  const { allow, host, replace = false } = options;
  checkKeyPermissions(allow);
  if (!replace) requireFree(file);
  const client = await Client.at(host);
  // The key is always new. An existing one may already have a line without `restrict`.
  using dir = mkdtempDisposableSync(join(tmpdir(), 'natswarm-key-'));
  const newFile = join(dir.path, 'key');
  const publicKey = await generateKey(newFile, name);
  const { ID, Reach } = await client.call('client.create-key', { name, allow, publicKey });
  try {
    const managers = await client.call('client.authorize', {});
    const authorized = managers.filter(isAuthorized);
    const logins = await withProgress('trying the key', tryLogins(client, authorized, newFile));
    const open = logins.filter(({ outcome }) => outcome === 'shell');
    if (open.length > 0)
      throw new Error(
        `a login with the new key got a shell on ${hostsOf(open)}, so the key was removed. Check that sshd handles SSH there, and that it reads root's authorized_keys`,
      );
    writeOwnFile(file, readFileSync(newFile), replace);
    const lines = [...outcomeLines(authorized, logins), ...Reach, ...managers.flatMap(remedyLines)];
    return {
      text: lines.map(printableLine).join('\n'),
      isComplete: authorized.length === managers.length,
    };
  } catch (error) {
    await removeClient(client, ID, true);
    throw error;
  }
}

/** Resolves with the public key, without its comment. */
async function generateKey(file: string, comment: string): Promise<string> {
  const outcome = await runProcess([
    'ssh-keygen',
    '-q',
    '-t',
    'ed25519',
    '-N',
    '',
    '-C',
    comment,
    '-f',
    file,
  ]);
  if (outcome.code !== 0) throw new Error(`ssh-keygen has failed: ${failureOf(outcome)}`);
  return readFileSync(`${file}.pub`, 'utf8').split(' ', 2).join(' ');
}

async function tryLogins(
  client: Client,
  managers: Managers,
  file: string,
): Promise<readonly Login[]> {
  const nodes = await client.get<readonly Member[]>('/nodes');
  const authorized = managers.flatMap(({ ID }) => nodes.find((node) => node.ID === ID) ?? []);
  return Promise.all(authorized.map((node) => checkLogin(node, file)));
}

function outcomeLines(authorized: Managers, logins: readonly Login[]): readonly string[] {
  if (authorized.length === 0) return ['The key was created, but no manager accepts it yet.'];
  const { confined = [], unknown = [] } = Object.groupBy(logins, ({ outcome }) => outcome);
  const where = unknown.length === 0 ? '' : ` on ${hostsOf(confined)}`;
  const checked = confined.length === 0 ? '' : ` Checked${where}: the key gets no shell.`;
  return [
    `Authorized on ${hostsOf(authorized)}.${checked}`,
    ...unknown.map(({ Hostname, error }) => `Not checked on ${Hostname}: ${error}`),
  ];
}

/** Explains why a manager does not accept the keys, and what to do. */
function remedyLines(manager: Managers[number]): readonly string[] {
  if (isAuthorized(manager)) return [];
  const { Hostname, Missing = [], Error: error } = manager;
  const byHand =
    Missing.length === 0 ? '.' : ", or add this to the beginning of root's authorized_keys there:";
  return [
    `Not authorized on ${Hostname}: ${error}. Fix that and run "natswarm client authorize"${byHand}`,
    ...Missing.map(({ Line }) => `  ${Line}`),
  ];
}

/** Runs `natswarm client authorize`. */
export async function authorizeKeys(host: string | undefined): Promise<Summary | string> {
  const client = await Client.at(host);
  const managers = await client.call('client.authorize', {});
  const keys = (await client.call('client.list', {})).flatMap(({ Spec }) =>
    Spec.PublicKey ? Spec.Name : [],
  );
  if (keys.length === 0) return 'There are no SSH keys.';
  const authorized = managers.filter(isAuthorized);
  const done =
    authorized.length === 0 ? [] : [`Authorized ${listed(keys)} on ${hostsOf(authorized)}.`];
  const lines = [...done, ...managers.flatMap(remedyLines)];
  return {
    text: lines.map(printableLine).join('\n'),
    isComplete: authorized.length === managers.length,
  };
}

/** Removes a client, which revokes it. A key's lines in `authorized_keys` grant nothing from then on, so they are deleted only if possible. */
export async function removeClient(client: Client, id: string, isKey: boolean): Promise<void> {
  await client.call('client.remove', { id });
  if (isKey) await client.call('client.authorize', {}).catch(() => undefined);
}
