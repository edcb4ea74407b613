// The last step of `natswarm node upgrade` offers to encrypt the swarm. Earlier versions did not store a choice of `--off`, so only the
// user can decide whether such a swarm should be encrypted.
import { type SendRequest, callsOver } from '../../client/client.ts';
import { promptLine } from '../../client/confirm.ts';
import { progress } from '../../client/progress.ts';
import { userMessage } from '../../client/user-message.ts';
import { waitFor } from '../../client/wait.ts';
import { floorVersion } from '../../domain/common/version.ts';
import type { Summary } from '../summary.ts';
import { switchEncryption } from './encryption.ts';
import { membersAt } from './join.ts';

export interface OfferOptions {
  /** `--encrypt` or `--no-encrypt`. */
  readonly encrypt?: boolean;
  readonly force?: boolean;
}

/** How long the nodes may need to reconnect after the leader's restart. */
const reconnectS = 30;

const offer = `This swarm does not encrypt the traffic between its nodes; new swarms do. Encrypting replaces no container, and pauses overlay traffic briefly.
Answer no if the nodes use a VPN, or a private network faster than about 2 Gbit/s (see docs/encryption.md).
Encrypt all overlay traffic now? [y/n, or Enter to decide later] `;

const undecided =
  'Overlay traffic is not encrypted. Run "natswarm swarm encrypt" to encrypt it, or "natswarm swarm encrypt --off" to keep it so.';
const alreadyEncrypted =
  'Overlay traffic is already encrypted. Only "natswarm swarm encrypt --off" turns that off.';
const notAllUpgraded = `Overlay traffic was not encrypted, because some nodes still run natswarm before ${floorVersion}. Upgrade them, and run "natswarm swarm encrypt".`;

const completeSummary = (text: string): Summary => ({ text, isComplete: true });

/**
 * Applies the user's choice, or prompts for one if the swarm has none. Never rejects; only a failure to encrypt sets `isComplete: false`.
 * Resolves with undefined if there is nothing to report.
 */
export async function settleEncryption(
  manager: SendRequest,
  { encrypt, force }: OfferOptions,
): Promise<Summary | undefined> {
  let choice = encrypt;
  try {
    const { Encrypted, Chosen, AllUpgraded } = await callsOver(manager)('encryption.status', {});
    // Without a flag, nothing is offered if the swarm has stored a choice already (`Chosen`), or if some nodes are too old to encrypt.
    if (choice === undefined && (Chosen || !AllUpgraded)) return undefined;
    // `--no-encrypt` only declines the offer, and never turns encryption off, because a script may pass the flag at every upgrade.
    if (Encrypted) return completeSummary(alreadyEncrypted);
    if (choice === true && !AllUpgraded) throw new Error(notAllUpgraded);
    choice ??= force ? undefined : await promptForChoice();
    if (choice === undefined) return completeSummary(undecided);
    return await (choice ? turnOn(manager) : keepOff(manager));
  } catch (error) {
    if (choice === true) return { text: userMessage(error), isComplete: false };
    progress(`Warning: cannot read or store the swarm's encryption setting: ${userMessage(error)}`);
    return undefined;
  }
}

/** Prompts whether to encrypt; undefined means undecided. There is no default, so that a key pressed during the upgrade cannot decide. */
async function promptForChoice(): Promise<boolean | undefined> {
  if (!process.stdin.isTTY || !process.stderr.isTTY) return undefined;
  const response = await promptLine(offer);
  if (/^y(es)?$/i.test(response)) return true;
  return /^no?$/i.test(response) ? false : undefined;
}

async function turnOn(manager: SendRequest): Promise<Summary> {
  const checkReconnected = async (): Promise<true | undefined> =>
    (await membersAt(manager)).every(({ Status }) => Status.State !== 'unknown') || undefined;
  // A timeout is ignored, because `switchEncryption` names the nodes that are still unreachable.
  await waitFor('the nodes to reconnect', checkReconnected, reconnectS).catch(() => undefined);
  return switchEncryption(callsOver(manager), false);
}

async function keepOff(manager: SendRequest): Promise<Summary> {
  const call = callsOver(manager);
  await call('encryption.set', { off: true });
  const { Chosen } = await call('encryption.status', {});
  return completeSummary(
    Chosen
      ? 'Overlay traffic stays unencrypted; "natswarm swarm encrypt" encrypts it.'
      : 'Overlay traffic stays unencrypted. Only upgraded managers store that choice, so repeat --no-encrypt when you upgrade the others.',
  );
}
