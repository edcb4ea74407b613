import { createInterface } from 'node:readline';
import type { ApiInfo } from '../../api/view/info.ts';
import { progress } from '../../client/progress.ts';
import { version } from '../../daemon/version.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { parseJson } from '../../lib/parse-json.ts';
import { type DaemonHost, defaultSocket } from '../../client/host.ts';
import { type Outcome, outcomeOf, SshConnection, sshFailed } from '../../client/ssh.ts';
import { destinationOf, printable, type SshAddress } from '../../client/ssh-address.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import { userMessage } from '../../client/user-message.ts';
import { installerLibrary, programArchive } from './archive.ts';
import { type Facts, factsIn, factsScript, loginScript, obstaclesScript } from './facts.ts';
import { type Start, throughSudo } from './sudo.ts';

const installLog = '/var/log/natswarm-install.log';
export const installLock = '/run/natswarm-install.lock';

/**
 * Unpacks the archive on stdin and runs the installer. `tee -p` lets the installer finish if the connection is lost, and the next attempt
 * waits for the installer's lock. `SWARM_IS_CHECKED` skips the installer's check for outdated nodes, which the command reports itself.
 */
const installScript = `
set -eo pipefail
umask 022
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
tar -xzmf - -C "$dir"
flock -n ${installLock} true || echo '==> waiting for an earlier installation, which continues even if its command was interrupted'
SWARM_IS_CHECKED=1 flock -o ${installLock} bash "$dir/deploy/install" --copy 2>&1 | tee -pa ${installLog}`;

const startPackageScript = 'systemctl --quiet enable natswarm && systemctl restart natswarm';

/** A shell's exit code after SIGKILL. */
const killedCode = 137;

/** Returns the stdout of a remote command that has succeeded. Otherwise throws an error that calls the command `what`. */
export function outputOf({ code, stdout, stderr }: Outcome, what: string): string {
  if (code === 0) return stdout;
  if (code === sshFailed)
    throw new Error(`the SSH connection was lost during ${what}, whose result is unknown`);
  // The last output line of a killed program does not explain its failure.
  if (code === killedCode) throw new Error(`${what} was killed; the server may be out of memory`);
  throw new Error(`${what} failed: ${(stderr || stdout).trim().split('\n').at(-1)}`);
}

/** A server with root access over SSH. */
export class Server {
  readonly name: string;
  readonly facts: Facts;
  /** The API of its daemon. */
  readonly host: DaemonHost;
  readonly sendRequest: SendRequest;
  /** Starts a command as root. */
  readonly start: Start;

  private constructor(name: string, facts: Facts, host: DaemonHost, start: Start) {
    this.name = name;
    this.facts = facts;
    this.host = host;
    this.sendRequest = new Client(host).sendRequest;
    this.start = start;
  }

  /**
   * Logs in, becomes root and collects the server's facts. It changes nothing on the server.
   * @param isBatch If true, it fails instead of prompting for an SSH or sudo password.
   */
  static async connect(
    address: SshAddress,
    isBatch = false,
    notify: (line: string) => unknown = progress,
  ): Promise<Server> {
    const name = destinationOf(address);
    notify(`${name}: checking the server`);
    const ssh = await SshConnection.to(address, { isBatch });
    if (ssh.hasGreeting)
      notify(
        `${name}: warning: the login shell prints text, so the docker CLI cannot connect to this server. Remove that output from ~/.bashrc or the shell's other startup files`,
      );
    const read = async (start: Start, script: string, input?: Buffer): Promise<Facts> =>
      factsIn(
        outputOf(await outcomeOf(start(['sh', '-c', script]), input), `the check of ${name}`),
      );
    const asUser: Start = (argv, via = ssh) => via.start(argv);
    const login = await read(asUser, loginScript);
    const asRoot = login.uid === '0' ? asUser : await throughSudo(ssh, name, isBatch);
    const tunnel = await ssh.relay(defaultSocket, asRoot);
    const host = { url: defaultSocket, from: name, tunnel };
    const info = await new Client(host).sendRequest<ApiInfo>('GET', '/info').catch(() => undefined);
    const { NodeID: nodeId, NodeAddr: nodeAddr = '' } = info?.Swarm ?? {};
    const facts = {
      ...login,
      ...(await read(asRoot, factsScript)),
      ...(await read(asRoot, obstaclesScript(version), Buffer.from(installerLibrary()))),
      ...(info && { swarmState: info.Swarm.LocalNodeState }),
      ...(nodeId && { nodeId, nodeAddr }),
    };
    return new Server(name, facts, host, asRoot);
  }

  /** Returns the docker command that reaches this server's daemon, for use in messages. */
  get docker(): string {
    return `docker -H ${shellWord(`ssh://${this.name}${defaultSocket}`)}`;
  }

  report(line: string): void {
    progress(`${this.name}: ${printable(line)}`);
  }

  /** Returns an error that names this server, the cause and the consequence. */
  failure(cause: unknown, consequence: string): Error {
    return new Error(`${this.name}: ${printable(userMessage(cause))}\n${consequence}`, { cause });
  }

  async swarm(): Promise<ApiInfo['Swarm']> {
    return (await this.sendRequest<ApiInfo>('GET', '/info')).Swarm;
  }

  async runsThisVersion(): Promise<boolean> {
    const { Labels } = await this.sendRequest<{ readonly Labels?: readonly string[] }>(
      'GET',
      '/info',
    );
    return Labels?.includes(`natswarm.version=${version}`) === true;
  }

  /** Reports whether the server is in no swarm and is not joining one. */
  async isOutside(): Promise<boolean> {
    const { NodeID, LocalNodeState } = await this.swarm();
    return NodeID === '' && LocalNodeState !== 'pending';
  }

  /**
   * Installs this version, unless the server already runs it or is a node of a swarm. Installing restarts the daemon, so nodes are left to
   * `node upgrade`, which checks the quorum first.
   */
  async ensureInstalled(isVerbose = false): Promise<void> {
    if (this.facts.nodeId === undefined && !(await this.runsThisVersion().catch(() => false)))
      await this.install(isVerbose);
  }

  /** Installs this version, and restarts the daemon. Prints the installer's steps, or its whole output on failure or with `isVerbose`. */
  async install(isVerbose = false): Promise<void> {
    if (this.facts.package === undefined) {
      this.report(`installing natswarm ${version}`);
      const archive = await programArchive();
      const child = this.start(['bash', '--norc', '-c', installScript]);
      createInterface(child.stdout).on('line', (line) => {
        if (isVerbose) this.report(`  ${line}`);
        else if (/^(?:==>|warning:) /.test(line)) this.report(line.replace(/^==> /, ''));
      });
      const outcome = await outcomeOf(child, archive);
      if (outcome.code !== 0 && !isVerbose)
        for (const line of outcome.stdout.trimEnd().split('\n')) this.report(`  ${line}`);
      outputOf(outcome, `the installation (log: ${installLog})`);
    } else {
      this.report('starting the installed Debian package');
      outputOf(await outcomeOf(this.start(['sh', '-c', startPackageScript])), 'the start');
    }
    if (!(await this.runsThisVersion()))
      throw new Error(
        `the daemon is not version ${version} after the installation; check "systemctl cat natswarm" for an override`,
      );
  }

  /** Resolves with the user's firewall rules that the installed natswarm bypasses, and that this version puts in force. */
  async dormantRules(): Promise<readonly string[]> {
    const script = Buffer.from(`${installerLibrary()}\ndormant_rules\n`);
    const outcome = await outcomeOf(this.start(['bash', '--norc']), script);
    const output = outputOf(outcome, `the firewall check of ${this.name}`);
    return output.match(/^(?:ip6?tables|nft) .*/gm) ?? [];
  }

  /** Lets the SSH user open the API socket, because the docker CLI does not use sudo. */
  async grantAccess(): Promise<void> {
    const { uid, user = '', groups = '' } = this.facts;
    if (uid === '0' || groups.split(' ').includes('docker')) return;
    this.report(`adding ${user} to the docker group`);
    outputOf(await outcomeOf(this.start(['usermod', '-aG', 'docker', '--', user])), 'usermod');
  }

  /** Runs `natswarm doctor` on the server and returns its findings. */
  async doctor(): Promise<readonly Finding[]> {
    this.report('running natswarm doctor');
    const doctor = ['natswarm', 'doctor', '--json', '--host', defaultSocket];
    const outcome = await outcomeOf(this.start(doctor));
    // `natswarm doctor` exits with 1 if it finds a problem, so the exit code matters only if it has printed no findings.
    const output = outcome.stdout.startsWith('[')
      ? outcome.stdout
      : outputOf(outcome, 'natswarm doctor');
    return parseJson(output) as readonly Finding[];
  }
}
