/** Keeps the swarm's SSH keys (`domain/interface/clients/keys.ts`) in root's `authorized_keys`. A manager does that only on request. */
import { mkdir, readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { dirname, resolve } from 'node:path';
import * as v from 'valibot';
import writeFileAtomic from 'write-file-atomic';
import { type KeysReport, keysRequest } from '../../bus/key-bodies.ts';
import type { Bus, Unsubscribe } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { errorText } from '../../domain/common/errors.ts';
import {
  authorizedLineOf,
  keysOf,
  unauthorizedKeys,
  withAuthorizedKeys,
} from '../../domain/interface/clients/keys.ts';
import type { Client } from '../../domain/model/client.ts';
import type { View } from '../../domain/store/view.ts';
import { Queue } from '../../lib/async.ts';
import { ifMissing } from '../../lib/missing.ts';
import { failureOf, runProcess } from '../../lib/process.ts';
import { background, type Report } from '../../lib/report.ts';

/** sshd's effective settings, by their names in lower case. */
export type SshdSettings = ReadonlyMap<string, string>;

export interface KeyPorts {
  readonly read: () => Promise<View>;
  /** The API socket that the forced command connects to. */
  readonly socket: string;
  readonly settings: () => Promise<SshdSettings>;
}

/** Serves the other managers' requests until the returned function is called. */
export function serveKeyRequests(
  bus: Pick<Bus, 'subscribe'>,
  nodeId: string,
  ports: KeyPorts,
  log: Report,
): Unsubscribe {
  const queue = new Queue();
  return bus.subscribe(subjects.manager(nodeId, 'keys'), ({ body, reply }) => {
    if (!v.is(keysRequest, body)) return;
    const report = queue.run(() => authorizeKeys(ports, body.isDry));
    background(report.then(reply), log, 'manager_not_answered');
  });
}

/** Reads the settings that sshd applies to root. */
export async function sshdSettings(): Promise<SshdSettings> {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/usr/local/sbin` };
  const argv = ['sshd', '-T', '-C', 'user=root,host=localhost,addr=127.0.0.1'] as const;
  const outcome = await runProcess(argv, { env, timeoutMs: 5_000 });
  if (outcome.code !== 0) throw new Error(`sshd's settings are unknown: ${failureOf(outcome)}`);
  const lines = outcome.stdout.matchAll(/^(\S+) (.*)$/gm);
  return new Map(Array.from(lines, ([, name = '', value = '']) => [name, value]));
}

/** Returns the first file in which sshd looks for root's keys. */
function keyFileOf(settings: SshdSettings): string {
  const { homedir } = userInfo();
  const tokens: Readonly<Record<string, string>> = {
    '%%': '%',
    '%h': homedir,
    '%u': 'root',
    '%U': '0',
  };
  const [pattern = 'none'] = settings.get('authorizedkeysfile')?.split(' ') ?? [];
  if (pattern === 'none') throw new Error('sshd has "AuthorizedKeysFile none"');
  return resolve(
    homedir,
    pattern.replaceAll(/%[%huU]/g, (token) => tokens[token] ?? token),
  );
}

/** Throws if a key's line would be useless or unsafe with these settings. */
function requireUsable(settings: SshdSettings): void {
  if (settings.get('permitrootlogin') === 'no')
    throw new Error('sshd has "PermitRootLogin no"; set it to forced-commands-only');
  if ((settings.get('forcecommand') ?? 'none') !== 'none')
    throw new Error("sshd has a ForceCommand, which would replace the key's own");
}

/** Writes the keys unless `isDry` is set, and reports those that are still missing. Never rejects. */
export async function authorizeKeys(
  { read, socket, settings }: KeyPorts,
  isDry: boolean,
): Promise<KeysReport> {
  const shown = (key: Client): NonNullable<KeysReport['Missing']>[number] => ({
    Name: key.spec.Name,
    Line: authorizedLineOf(key, socket),
  });
  let report: KeysReport = {};
  try {
    const [view, sshd] = await Promise.all([read(), settings()]);
    const [keys, file] = [keysOf(view), keyFileOf(sshd)];
    // Latin-1 preserves every byte of the other lines.
    const content = await readFile(file, 'latin1').catch(ifMissing(''));
    report = { Missing: unauthorizedKeys(content, keys, socket).map(shown) };
    if (keys.length > 0) requireUsable(sshd);
    const wanted = withAuthorizedKeys(content, keys, socket);
    if (isDry || wanted === content) return report;
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    // An existing file keeps its mode and owner, and a symbolic link is followed.
    await writeFileAtomic(
      file,
      Buffer.from(wanted, 'latin1'),
      content === '' ? { mode: 0o600 } : {},
    );
    return { Missing: [] };
  } catch (error) {
    return { ...report, Error: errorText(error) };
  }
}
