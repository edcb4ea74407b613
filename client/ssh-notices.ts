import { createInterface } from 'node:readline';
import type { Child } from '../lib/process.ts';
import { progress } from './progress.ts';
import { printable } from './ssh-address.ts';

/** A login that takes longer after it has printed a line may be waiting for the user, ms. */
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
