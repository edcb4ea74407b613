import { sshArguments } from '../../client/ssh-address.ts';
import { userMessage } from '../../client/user-message.ts';
import { usageExitCode } from '../../domain/interface/clients/key-grammar.ts';
import { runProcess } from '../../lib/process.ts';
import {
  addressOf,
  destinationLabel,
  type Member,
  nameOfMember,
} from '../../workflows/node/members.ts';

/** The result of a login with a key. `confined`: the key's forced command has refused a shell command. */
export interface Login {
  readonly Hostname: string;
  readonly outcome: 'confined' | 'shell' | 'unknown';
  readonly error?: string;
}

/** Only a shell turns this command into its output. */
const probe = { command: 'echo shell$((6*7))', output: 'shell42' } as const;

/** The login uses only the key. It sends nothing secret, so it needs no known host key. */
const sshOptions = [
  'IdentitiesOnly=yes',
  'IdentityAgent=none',
  'PreferredAuthentications=publickey',
  'ControlPath=none',
  'BatchMode=yes',
  'ConnectTimeout=5',
  'StrictHostKeyChecking=no',
  'UserKnownHostsFile=/dev/null',
  'ClearAllForwardings=yes',
  'ForwardAgent=no',
  'RemoteCommand=none',
  'RequestTTY=no',
  'LogLevel=ERROR',
].map((option) => `-o${option}`);

/** Logs in to a manager as root with the key in `file`, and tries to run a shell command. Never rejects. */
export async function checkLogin(node: Member, file: string): Promise<Login> {
  const Hostname = nameOfMember(node);
  try {
    const ownAddress = { host: node.Status.Addr ?? '', port: undefined, socket: undefined };
    const address = node.Spec.Labels?.[destinationLabel] ? addressOf(node) : ownAddress;
    const argv = [
      'ssh',
      '-i',
      file,
      ...sshOptions,
      ...sshArguments({ ...address, user: 'root' }),
      probe.command,
    ] as const;
    const { code, stdout, stderr } = await runProcess(argv, { timeoutMs: 30_000 });
    if (stdout.includes(probe.output)) return { Hostname, outcome: 'shell' };
    if (code === usageExitCode) return { Hostname, outcome: 'confined' };
    return {
      Hostname,
      outcome: 'unknown',
      error: stderr.trim().split('\n').at(-1) || 'no response',
    };
  } catch (error) {
    return { Hostname, outcome: 'unknown', error: userMessage(error) };
  }
}
