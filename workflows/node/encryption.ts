import type { Client } from '../../client/client.ts';
import { withProgress } from '../../client/progress.ts';
import { waitFor, WaitTimeout } from '../../client/wait.ts';
import { problemLines } from '../../domain/orchestration/network/tunnel-checks.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { counted } from '../../domain/common/words.ts';
import type { Summary } from '../summary.ts';

type NodeMode = ResponseOf<'encryption.status'>['Nodes'][number];

const limitS = 30;
const checking = 'checking the tunnel between the nodes';

const lagTexts: Readonly<Record<NodeMode['Mode'], string>> = {
  encrypted: 'has not received the setting',
  unencrypted: 'has not received the setting',
  switching: 'has not applied the setting; "journalctl -u natswarm" there shows why',
  unknown: 'does not respond, and is cut off from the overlay networks until it switches',
  down: 'is down, and switches when it returns',
};

/** Runs `natswarm swarm encrypt`: turns encryption on or off and waits for the nodes. If nothing changes, it only checks them. */
export async function switchEncryption(call: Client['call'], off: boolean): Promise<Summary> {
  const set = call('encryption.set', { off });
  const { Changed } = await withProgress(off ? 'turning encryption off' : checking, set);
  // Turning encryption on has just checked the tunnels, so they are checked here only if it was on already.
  const { Problems } =
    Changed || off ? { Problems: [] } : await withProgress(checking, call('encryption.check', {}));
  if (Problems.length > 0)
    return incomplete(
      'Encryption is on, but not all nodes can use it:',
      problemLines(Problems),
      off,
    );
  const wanted = off ? 'unencrypted' : 'encrypted';
  const nodes = await untilSwitched(call, wanted);
  const lagging = nodes.filter(({ Mode }) => Mode !== wanted);
  if (lagging.length > 0)
    return incomplete(
      `Encryption is ${off ? 'off' : 'on'}, but not all nodes have confirmed the switch:`,
      lagging.map(({ Hostname, Mode }) => `  ${Hostname} ${lagTexts[Mode]}`).toSorted(),
      off,
    );
  const where = counted(nodes.length, 'node');
  const text = off
    ? `Encryption is off on ${where}. Networks with the option "encrypted" stay encrypted.`
    : `All overlay traffic is encrypted on ${where}.`;
  return { text, isComplete: true };
}

function incomplete(heading: string, lines: readonly string[], off: boolean): Summary {
  const next = `Fix that, and run "natswarm swarm encrypt${off ? ' --off' : ''}" to check again.`;
  return { text: [heading, ...lines, next].join('\n'), isComplete: false };
}

/** Resolves with the nodes' modes when all that can switch have done so, or when the time is up. */
async function untilSwitched(
  call: Client['call'],
  wanted: NodeMode['Mode'],
): Promise<readonly NodeMode[]> {
  const final: readonly NodeMode['Mode'][] = [wanted, 'down'];
  let nodes: readonly NodeMode[] = [];
  const checkSwitched = async (): Promise<true | undefined> => {
    const { Encrypted, Nodes } = await call('encryption.status', {});
    if (Encrypted !== (wanted === 'encrypted'))
      throw new Error(`another command has turned encryption ${Encrypted ? 'on' : 'off'} again`);
    nodes = Nodes;
    return Nodes.every(({ Mode }) => final.includes(Mode)) || undefined;
  };
  await waitFor('the nodes to switch', checkSwitched, limitS).catch((error: unknown) => {
    if (!(error instanceof WaitTimeout)) throw error;
  });
  return nodes;
}
