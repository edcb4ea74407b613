import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BackupNode } from '../support/backup-node.ts';
import { builtEntry } from '../support/daemon.ts';
import { run, until } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';
import { said } from '../support/swarm-hosts.ts';

/** Relays 8001 to 8000 with a round trip of 30 ms, and 20 Mbit/s towards the server for all connections together. */
const relay = `
  const net = require('net');
  let freeAt = 0;
  const pipe = (from, to, bytesPerMs) => from.on('error', () => to.destroy()).on('end', () => setTimeout(() => to.end(), 30))
    .on('data', (data) => {
      const now = performance.now();
      const waitMs = bytesPerMs ? (freeAt = Math.max(freeAt, now) + data.length / bytesPerMs) - now : 0;
      if (waitMs > 5) { from.pause(); setTimeout(() => from.resume(), waitMs - 5); }
      from.sent = Promise.all([from.sent, new Promise((due) => setTimeout(due, waitMs + 15))]).then(() => to.write(data));
    });
  net.createServer({ noDelay: true }, (client) => {
    const server = net.connect({ port: 8000, host: '127.0.0.1', noDelay: true });
    pipe(client, server, 2500);
    pipe(server, client, 0);
  }).listen(8001, '127.0.0.1');`;

const smallFiles = (dirs: number, each: number): string =>
  `for d in $(seq ${dirs}); do mkdir $d; seq ${each} | split -l 1 -a 3 - $d/; done`;
/** Its content repeats, so that the first pass does not spend an hour on the uplink. */
const busyFile = 'yes natswarm | head -c 3000M >db';
const rewrite = 'while sleep 0.1; do date | dd of=/data/db conv=notrunc 2>/dev/null; done';
const churn =
  'n=0; while sleep 0.05; do rm -f /data/tmp-$n; n=$((n + 1)); date >/data/tmp-$n; done';

interface Row {
  readonly files: string;
  /** Runs once the first pass has begun. */
  readonly change?: string;
  /** Runs in the service's container all the time. */
  readonly writer?: string;
  readonly hasReflinks?: boolean;
}

const rows: Readonly<Record<string, Row>> = {
  directories: { files: smallFiles(1_500, 1) },
  files: { files: smallFiles(200, 1_000) },
  churn: { files: smallFiles(200, 1_000), writer: churn },
  churnDirectories: {
    files: `seq 50000 | xargs mkdir; for d in *; do echo $d >$d/file; done`,
    writer: churn,
  },
  change: {
    files: 'head -c 10M /dev/urandom >old; head -c 300M /dev/urandom >../new',
    change: 'sleep 2; mv ../new .',
  },
  busy: { files: busyFile, writer: rewrite },
  reflinked: { files: busyFile, writer: rewrite, hasReflinks: true },
};

/**
 * The freeze of one backup to a distant repository, in seconds, today and with the last release. `…Saved` is 1 if it has yielded a backup.
 * `…TotalS` is the duration of the whole backup. `FREEZE_ROWS` selects rows.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-freeze-'));
  const entries = { '': builtEntry, Released: releasedProgram(latestRelease, dir) };
  const results: Record<string, number> = {};
  try {
    for (const name of process.env['FREEZE_ROWS']?.split(',') ?? Object.keys(rows))
      for (const [version, entry] of Object.entries(entries)) {
        const [seconds, output, totalS] = await measure(entry, rows[name] as Row);
        results[`${name}${version}S`] = seconds;
        results[`${name}${version}TotalS`] = totalS;
        results[`${name}${version}Saved`] = Number(output.includes('Backed up'));
        progress(`${name}${version}: ${seconds} s of ${totalS} s; ${output.split('\n').at(-1)}`);
      }
    return results;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

async function measure(entry: string, row: Row): Promise<readonly [number, string, number]> {
  const node = await BackupNode.start(entry);
  const { engine, repositories } = node;
  const volume = join(engine.dataRoot, 'volumes/store');
  const onNode = async (script: string): Promise<void> => {
    const result = await run([...engine.enter, 'sh', '-ec', script], { timeoutMs: 600_000 });
    if (result.code !== 0) throw new Error(said(result));
  };
  const start = ([program = '', ...args]: readonly string[]): ChildProcess =>
    spawn(program, args, { stdio: 'ignore' });
  const servers = [
    ['restic-rest-server', '--no-auth', `--path=${repositories}`, '--listen=127.0.0.1:8000'],
    [process.execPath, '-e', relay],
  ].map((argv) => start([...engine.enterNetwork, ...argv]));
  try {
    const image = join(engine.dir, 'xfs');
    if (row.hasReflinks)
      await onNode(
        `truncate -s 5G ${image}; mkfs.xfs -q ${image}; mount -m -o loop ${image} ${volume}`,
      );
    await node.secret('far', 'RESTIC_REPOSITORY=rest:http://127.0.0.1:8001\nRESTIC_PASSWORD=x');
    await node.serve('store');
    const container = await node.container('store');
    await onNode(`cd ${volume}/_data; ${row.files}; sync; sleep 2`);
    if (row.writer) await engine.mustDocker('exec', '--detach', container, 'sh', '-c', row.writer);
    const since = Date.now();
    const backup = node.daemon.natswarm(
      { timeoutMs: 1_800_000 },
      'volume',
      'backup',
      'store',
      '--secret=far',
    );
    if (row.change) {
      const isLocked = (): boolean => {
        try {
          return readdirSync(join(repositories, 'store/locks')).length > 0;
        } catch {
          return false;
        }
      };
      await until(isLocked, 60_000, 'the first pass');
      await onNode(`cd ${volume}/_data; ${row.change}`);
    }
    const output = said(await backup);
    const totalS = (Date.now() - since) / 1_000;
    return [Math.max(0, ...(await node.frozenSeconds(container))), output, totalS];
  } finally {
    for (const server of servers) server.kill('SIGKILL');
    await node.stop();
  }
}
