// `natswarm top` in a pseudo-terminal of util-linux's `script`, and in a pipe. The API's front with a swarm in memory behind it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { aNode, aService, FakeSwarm, nodeId, startFront, taskId } from '../support/api.ts';
import { until } from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';

const program = join(projectRoot, 'dist/cmd/cli.js');

test('it draws the swarm in a terminal, follows its size, and leaves it as it was; in a pipe it prints one table', async () => {
  const swarm = new FakeSwarm({ node: [aNode()], service: [aService()] });
  swarm.usages.set(nodeId, new Map([[taskId, { cpu: 0.5, memory: 2 ** 26 }]]));
  const front = await startFront(swarm);
  const top = `"${process.execPath}" "${program}" top --host "unix://${front.socket}"`;
  try {
    const piped = spawn('sh', ['-c', `${top} | cat`], { stdio: ['ignore', 'pipe', 'inherit'] });
    let table = '';
    piped.stdout.on('data', (data: Buffer) => (table += data.toString()));
    await once(piped, 'close');
    expect(table).toMatch(/^NODE .*\nhost1 +ready/m);
    expect(table).toMatch(/^web +1\/1 +50\.0% +64 MiB /m);
    expect(table).toMatch(/^web\.1 +host1 +50\.0% +64 MiB$/m);
    expect(table).not.toContain('\x1b');

    const command = `tty; stty rows 24 cols 80; stty -g; ${top}; echo "code $?"; stty -g`;
    const terminal = spawn('script', ['-qec', command, '/dev/null'], {
      env: { ...process.env, TERM: 'xterm' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    let screen = '';
    terminal.stdout.on('data', (data: Buffer) => (screen += data.toString()));
    const shows = (text: string): Promise<void> =>
      until(() => Promise.resolve(screen.includes(text)), 30_000, text);
    await shows('host1');
    expect(screen).toContain('\x1b[?1049h');
    await shows('64 MiB');
    terminal.stdin.write('t');
    await shows('web.1');
    terminal.stdin.write('s');
    await shows('sort: cpu');
    const device = /\/dev\/pts\/\d+/.exec(screen)?.[0] ?? '';
    screen = screen.replaceAll('sort: cpu', '');
    await once(spawn('stty', ['-F', device, 'rows', '30', 'cols', '100']), 'exit');
    await shows('sort: cpu');
    terminal.stdin.write('q');
    await once(terminal, 'close');
    expect(screen).toContain('code 0');
    const [before, after] = screen.match(/^[\da-f]+(?::[\da-f]+)+/gm) ?? [];
    expect(before).toBeDefined();
    expect(after).toBe(before);
    expect(screen.indexOf('\x1b[?1049l')).toBeGreaterThan(screen.indexOf('\x1b[?1049h'));
  } finally {
    await front.stop();
  }
});
