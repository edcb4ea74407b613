import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { boundCommand } from '../../lib/bound-command.ts';
import { heldChainIn } from './held.ts';

export interface ArrivalListener {
  /** A client waits in this chain (held.ts). */
  readonly onArrival: (chain: string) => void;
  /** Called at most once, and not after the watch was stopped. */
  readonly onFailure: (error: Error) => void;
}

const complaintCharsMax = 1_000;

/** Follows the kernel's traces of packets, by a program that ends with this process. Returns the function that stops it. */
export function watchArrivals({ onArrival, onFailure }: ArrivalListener): () => void {
  const [program, ...args] = boundCommand(['nft', 'monitor', 'trace'], process.pid);
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let complaint = '';
  const complain = (text: string): void => {
    complaint = `${complaint}${text}`.slice(-complaintCharsMax);
  };
  child.on('error', ({ message }) => complain(message));
  child.stderr.setEncoding('utf8').on('data', complain);
  createInterface(child.stdout).on('line', (line) => {
    const chain = heldChainIn(line);
    if (chain !== undefined) onArrival(chain);
  });
  child.on('close', (code, signal) => {
    if (child.killed) return;
    onFailure(new Error(`nft monitor trace ended: ${complaint.trim() || (signal ?? code)}`));
  });
  return () => child.kill('SIGKILL');
}
