import { createInterface } from 'node:readline';
import type { Child } from '../lib/process.ts';
import { progress } from './progress.ts';
import { printable } from './ssh-address.ts';

/** Delay before a line is shown, ms. A login that is still unfinished by then may be waiting for the user. */
const noticeMs = 2_000;
const noticeLinesMax = 100;

/** Shows what ssh prints during a login that does not finish, such as a sign-in link. An ordinary banner stays hidden. */
export function showNotices(ssh: Child, destination: string): void {
  let count = 0;
  const show = (line: string): void => {
    if (ssh.exitCode === null && !ssh.killed) progress(`${destination}: ${printable(line)}`);
  };
  createInterface({ input: ssh.stderr }).on('line', (line) => {
    if (line !== '' && ++count <= noticeLinesMax) setTimeout(show, noticeMs, line).unref();
  });
}
