import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiNode, ApiService } from '../../domain/model/docker-api.ts';
import { findHost, whileResponsive } from '../client/ask-daemon.ts';
import { plan } from '../plan/run.ts';
import { siteReport } from '../proxy/domains.ts';
import { stackDeploy } from '../stack-deploy.ts';
import { adaptProject, stackWarnings, trackedVolumes } from './adapt.ts';
import { createBindSources } from './bind-sources.ts';
import { type ComposeOptions, findCompose, readProject } from './compose.ts';
import { renewContents } from './contents.ts';
import { converged } from './convergence.ts';
import { buildImages, builtServices, withBuiltImages } from './images.ts';
import { Interruption } from './interruption.ts';
import type { Fields } from './kept-fields.ts';
import { partsOf, prunedServices } from './parts.ts';
import { rollBack, type StackBefore, stackBefore, suspend } from './rollback.ts';
import { StackApi } from './stack-api.ts';
import { stackFile } from './stack-file.ts';
import { userMessage } from '../reporting.ts';

export interface DeployOptions extends ComposeOptions {
  /** The name of `file` in `docker stack deploy`. */
  readonly composeFile?: readonly string[];
  readonly host?: string;
  readonly build: boolean;
  readonly prune?: boolean;
  readonly resolveImage: string;
  readonly withRegistryAuth?: boolean;
  readonly dryRun?: boolean;
  readonly allowUnsafe?: boolean;
  readonly detach?: boolean;
  readonly timeout: number;
  readonly rollbackOnFailure?: boolean;
}

/** Limit for the way back of a stack that does not run, ms. */
const waitMs = 600_000;

const warn = (line: string): boolean => process.stderr.write(`${line}\n`);
const say = (line: string): boolean => process.stdout.write(`${line}\n`);

/** `natswarm deploy`. */
export async function deploy(given: string | undefined, options: DeployOptions): Promise<string> {
  const {
    build,
    detach,
    dryRun = false,
    envFile = [],
    allowUnsafe = false,
    rollbackOnFailure,
  } = options;
  if (detach === true && rollbackOnFailure === true)
    throw new Error('--rollback-on-failure cannot be combined with --detach');
  const interruption = new Interruption('Interrupted; nothing was deployed.');
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-deploy-'));
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }));

  const compose = await findCompose();
  const read = await readProject(compose, options, given, dir);
  for (const line of read.warnings) warn(line);
  const stack = given ?? read.project.name;
  const host = await findHost(options.host);
  const api = new StackApi(host, stack);
  // before anything is built: this daemon may be away, or no manager
  const nodes = await api.get<readonly ApiNode[]>('/nodes');
  const [isLocal, isCurrent] = [
    host.url.startsWith('unix:'),
    (await trackedVolumes(api)) !== undefined,
  ];
  const clientDirs = host.tunnel === undefined ? [] : [read.projectDir, homedir()].filter(Boolean);
  const adapted = await adaptProject(api, read, {
    nodes,
    isLocal,
    clientDirs,
    isCurrent,
    allowUnsafe,
    warn,
  });
  if (build && !dryRun) await buildImages(compose, read, envFile, host);
  else if (build)
    for (const [name] of builtServices(read.project))
      warn(`${name}: build: skipped in a dry run; the plan uses the most recently built image`);
  const project = build ? await withBuiltImages(adapted, api, dryRun) : adapted;
  const projectDir = nodes.length > 1 ? read.projectDir : undefined;
  const made = stackFile(project, { projectDir, filesDir: dir, values: read.values });
  for (const line of made.notes) warn(line);

  for (const [path, content] of made.files) writeFileSync(path, content, { mode: 0o600 });
  const file = join(dir, 'stack.json');
  const write = (part: object): void => writeFileSync(file, JSON.stringify(part), { mode: 0o600 });
  const planned = { ...options, composeFile: [file] };
  if (dryRun) {
    write(made.stack);
    return plan(stack, { ...planned, renewsContents: true, showsPlacement: isCurrent });
  }

  if (isLocal) createBindSources(project);
  const send = async (part: Fields): Promise<void> => {
    write(part);
    process.stderr.write(
      await whileResponsive(host, () =>
        stackDeploy(host, stack, { ...planned, prune: false }, 'inherit'),
      ),
    );
  };
  return apply(api, made.stack, { ...options, send, dir, interruption });
}

interface Applying extends DeployOptions {
  readonly send: (part: Fields) => Promise<void>;
  /** Has the contents of secrets. */
  readonly dir: string;
  readonly interruption: Interruption;
}

async function apply(api: StackApi, content: Fields, options: Applying): Promise<string> {
  const { send, dir, interruption, detach, rollbackOnFailure } = options;
  const { stack } = api;
  const before = rollbackOnFailure === true ? await stackBefore(api) : undefined;
  const pruned = options.prune === true ? await prunedServices(api, content) : [];
  try {
    interruption.hold(`Interrupted; stack ${stack} may be partially deployed.`);
    await renewContents(api, content, before !== undefined);
    for (const service of pruned) await (before === undefined ? remove : suspend)(api, service);
    for (const part of partsOf(content)) await send(part);
    // secrets must not stay on the disk while the command waits
    rmSync(dir, { recursive: true, force: true });
    interruption.enter(
      `The deploy continues in the background${before === undefined ? '' : ' and will not be rolled back'}. Run "docker stack ps ${stack}" to check progress.`,
    );
    if (detach === true) return `Run "docker stack ps ${stack}" to check progress.`;
    await converged(api, options.timeout, say, { ignored: pruned });
  } catch (error) {
    if (before === undefined) throw error;
    warn(`natswarm: ${userMessage(error)}`);
    interruption.enter(`Interrupted; stack ${stack} may be partially rolled back.`);
    throw new Error(await undo(api, before), { cause: error });
  }
  if (before !== undefined) for (const service of pruned) await remove(api, service);
  for (const line of await stackWarnings(api)) warn(`Warning: ${line}`);
  return [`Stack ${stack} is running.`, ...(await siteReport(api))].join('\n');
}

async function remove(api: StackApi, { ID, Spec }: ApiService): Promise<void> {
  say(`Removing service ${Spec.Name}`);
  const reply = await api.send<{ readonly Warnings?: readonly string[] }>(
    'DELETE',
    `/services/${ID}`,
  );
  for (const line of reply.Warnings ?? []) warn(`Warning: ${line}`);
}

/** Resolves with the outcome when the tasks of the failed deploy have stopped. */
async function undo(api: StackApi, before: StackBefore): Promise<string> {
  const failures = await rollBack(api, before, say);
  await converged(api, waitMs, say, { isRollback: true });
  return failures.length === 0
    ? `${api.stack} was rolled back`
    : [`${api.stack} was only partly rolled back:`, ...failures].join('\n  ');
}
