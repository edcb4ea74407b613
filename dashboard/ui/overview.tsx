/**
 * The dashboard's start view. The `number` of a service is its index in the state's arrays, and a cell is one task. Components read the
 * signals of `model.ts`: `shown` is the displayed state, and `isPast` is true if that is a past state, which has fewer details.
 */

import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { PageService, ProblemRow } from '../model/protocol.ts';
import { cellState } from '../model/protocol.ts';
import type { View } from './address.ts';
import { hovered, hrefOf, isPast, muted, running, shown, shownAt, problems } from './model.ts';
import { Age, Columns, Mute, signOfProblem } from './parts.tsx';
import { Recent } from './past/recent.tsx';
import { Sign } from './sign.tsx';
import type { State } from '../model/state.ts';
import {
  cellName,
  cellsOf,
  inOrder,
  isJob,
  isUpdating,
  shortName,
  templateTitle,
} from '../model/tally.ts';
import type { Sign as Kind } from '../model/verdict.ts';
import { clock, DAY, formatNumber, jobCountWords, many, moment, tagOf } from '../model/words.ts';
import { Domains } from './domains.tsx';
import { Releases } from './releases.tsx';
import { SwarmUsage } from './usage.tsx';
import { Volumes } from './volumes.tsx';

/** Renders the overview: problems, then updates, then all services. */
export function Overview() {
  const state = shown.value;
  if (!state) return null;
  const services = inOrder(state.services);
  const updates = services.filter(([, service]) => isUpdating(service));
  return (
    <>
      {problems.value.length > 0 && (
        <ol class="list" aria-label="Problems">
          {problems.value.map((problem) => (
            <ProblemItem key={problem.key} problem={problem} state={state} />
          ))}
        </ol>
      )}
      {updates.length > 0 && (
        <ol class="list" aria-label="Updates">
          {updates.map(([number, service]) => (
            <Update key={service.id} number={number} service={service} state={state} />
          ))}
        </ol>
      )}
      {services.length > 0 ? <Services services={services} /> : <NoServices state={state} />}
      {services.length > 0 && <SwarmUsage />}
      <Releases />
      <Domains />
      <Volumes />
      {!isPast.value && <Encryption state={state} />}
      {state.notices.length > 0 && (
        <ol class="list" aria-label="Notices">
          {state.notices.map((notice) => (
            <ProblemItem key={notice.key + notice.what} problem={notice} state={state} />
          ))}
        </ol>
      )}
      <Recent />
    </>
  );
}

const Encryption = ({ state }: { readonly state: State }) => (
  <section aria-labelledby="traffic">
    <h3 id="traffic">Traffic between nodes</h3>
    {state.swarm.encrypted ? (
      <p>Encrypted on all overlay networks.</p>
    ) : (
      <p>
        Not encrypted, except on networks with the option <code>encrypted</code>. To encrypt it, run{' '}
        <code>natswarm swarm encrypt</code>.
      </p>
    )}
  </section>
);

/** Returns the view that explains the problem; undefined for a problem of the whole swarm. */
function viewOf({ services, nodes, stack, volume }: ProblemRow, state: State): View | undefined {
  const service = state.services[services?.[0] ?? -1];
  const node = state.nodes[nodes?.[0] ?? -1];
  if (service) return { kind: 'service', id: service.id };
  if (node) return { kind: 'node', id: node.id };
  if (stack !== undefined) return { kind: 'stack', id: stack };
  return volume === undefined ? undefined : { kind: 'volume', id: volume };
}

function ProblemItem({ problem, state }: { readonly problem: ProblemRow; readonly state: State }) {
  const view = viewOf(problem, state);
  const isMuted = muted.value.has(problem.key);
  const row = (
    <>
      <Sign kind={signOfProblem(problem)} />
      <h2>
        <b>{problem.title}</b> {problem.what}
      </h2>
      <Age at={problem.since} />
      <p>
        {problem.why}
        {isMuted && ' Muted until it changes or ends.'} {!view && <Mute problem={problem} />}
      </p>
    </>
  );
  return (
    <li class={isMuted || problem.severity === 'notice' ? 'known' : undefined}>
      {view ? (
        <a class="row" href={hrefOf(view)}>
          {row}
        </a>
      ) : (
        <div class="row">{row}</div>
      )}
    </li>
  );
}

/** Renders the progress of an update. Starting tasks do not count as updated yet. */
export function Progress(props: { readonly number: number; readonly state: State }) {
  const { cells } = props.state;
  // Each cell is one task. `lost` tasks were on a node that is down, and `next` tasks run the new version.
  const serviceCells = cellsOf(cells, props.number).filter(
    (cell) => cells.state[cell] !== cellState.lost,
  );
  const done = serviceCells.filter((cell) => cells.state[cell] === cellState.next).length;
  const starting = serviceCells.filter((cell) => cells.state[cell] === cellState.starts);
  const words = startingText(props.state, starting);
  return (
    <>
      <progress value={done} max={Math.max(1, serviceCells.length)} aria-label="Updated tasks" />
      <p>
        {formatNumber(done)} of {many(serviceCells.length, 'task')} updated.{words}
      </p>
    </>
  );
}

/** Returns a sentence on the starting tasks, with a leading space, or '' if there are none. */
function startingText(state: State, startingCells: readonly number[]): string {
  if (startingCells.length > 1) return ` ${startingCells.length} are starting.`;
  const [cell] = startingCells;
  return cell === undefined ? '' : ` ${cellName(state, cell)} is starting.`;
}

/** Describes a running update or rollback: by the old and the new image tag, if the image changes. */
export function updateText({ image, update }: PageService): string {
  const isRollback = update?.state.startsWith('rollback') === true;
  if (update?.from === undefined) return isRollback ? 'is being rolled back' : 'is being updated';
  return `${isRollback ? 'back ' : ''}${tagOf(update.from)} → ${tagOf(image)}`;
}

function Update(props: {
  readonly number: number;
  readonly service: PageService;
  readonly state: State;
}) {
  const { service } = props;
  return (
    <li>
      <a class="row" href={hrefOf({ kind: 'service', id: service.id })}>
        <Sign kind="next" />
        <h2>
          <b>{shortName(service)}</b> {updateText(service)}
        </h2>
        <Age at={service.update?.startedAt ?? service.changedAt} />
        <Progress {...props} />
      </a>
    </li>
  );
}

/**
 * Returns a service's symbol for a problem. One problem of missing replicas (`service-short`) may cover several services.
 * Those that still have a running task get the pending symbol, and the others the failed one.
 */
function signOfService(number: number, problem: ProblemRow): Kind {
  if (problem.kind !== 'service-short') return signOfProblem(problem);
  return running.value[number] ? 'waits' : 'failed';
}

function Services({
  services,
}: {
  readonly services: readonly (readonly [number, PageService])[];
}) {
  const problemByService = new Map(
    problems.value.flatMap((each) =>
      (each.services ?? []).map((service) => [service, each] as const),
    ),
  );
  return (
    <table class="services" aria-label="Services">
      <Columns names={['Stack', 'Service', 'Tasks', 'Version', 'Changed']} />
      <tbody>
        {services.map(([number, service], i) => {
          const isFirst = i === 0 || services[i - 1]?.[1].stack !== service.stack;
          const problem = problemByService.get(number);
          return (
            <Service
              key={service.id}
              {...{ number, service, isFirst }}
              {...(problem && { sign: signOfService(number, problem) })}
            />
          );
        })}
      </tbody>
    </table>
  );
}

/** Formats the time of a next run, with the date only if it is more than a day ahead. */
const nextRunText = (at: number, now: number): string =>
  at - now < DAY ? clock(at) : moment(at, now);

/** Renders a service's row. `isFirst` marks the first row of a stack. `service.jobs` is set for a job template, and counts its jobs. */
function Service(props: {
  readonly number: number;
  readonly service: PageService;
  readonly isFirst: boolean;
  readonly sign?: Kind;
}) {
  const { number, service, isFirst } = props;
  const count = running.value[number] ?? 0;
  const lacksTasks = !isJob(service) && count < service.wanted;
  const sign = props.sign ?? progressSignOf(service, lacksTasks);
  const href = hrefOf({ kind: 'service', id: service.id });
  const hoverHandler = (target?: number) => () => {
    hovered.value = target;
  };
  // A row that is removed under the pointer gets no `mouseleave`.
  useEffect(
    () => () => {
      if (hovered.peek() === number) hovered.value = undefined;
    },
    [number],
  );
  return (
    <tr
      class={isFirst ? 'first' : undefined}
      onMouseEnter={hoverHandler(number)}
      onMouseLeave={hoverHandler()}
    >
      <td class="stack">{isFirst ? service.stack : ''}</td>
      <td>
        <a href={href}>{shortName(service)}</a>
        {service.jobs && <div class="quiet">{templateTitle(service)}</div>}
      </td>
      <td class={lacksTasks ? 'count short' : 'count'}>
        {sign && <Sign kind={sign} />}
        {taskCountOf(service, count)}
      </td>
      <td class="tag">{tagOf(service.image)}</td>
      <td class="when">
        {service.nextRunAt === undefined || isPast.value ? (
          <Age at={service.changedAt} />
        ) : (
          `next ${nextRunText(service.nextRunAt, shownAt.value)}`
        )}
      </td>
    </tr>
  );
}

/** Returns the symbol of a service without a problem: for an update (`next`), for replicas that are still starting, or none. */
function progressSignOf(service: PageService, lacksTasks: boolean): Kind | undefined {
  if (isUpdating(service)) return 'next';
  return lacksTasks && !isPast.value ? 'starts' : undefined;
}

/** Returns the content of the column "Tasks": a template's job counts, a job's progress, or the number of running tasks. */
function taskCountOf(service: PageService, count: number): ComponentChildren {
  if (service.jobs) {
    if (isPast.value) return null;
    return jobCountWords(service.jobs).map((words) => <div key={words}>{words}</div>);
  }
  if (isJob(service)) return jobWords(service, count);
  if (count < service.wanted) return `${formatNumber(count)} of ${formatNumber(service.wanted)}`;
  return formatNumber(count);
}

/** Describes a job's progress. `count` is the number of its running tasks. A job is done when it has the desired completions. */
export function jobWords({ wanted, done = 0, lastRunAt }: PageService, count: number): string {
  if (count > 0) return `${formatNumber(count)} running`;
  if (isPast.value) return 'not running';
  if (lastRunAt === undefined && done === 0) return 'scheduled';
  return done >= wanted ? 'done' : `${formatNumber(done)} of ${formatNumber(wanted)} done`;
}

function NoServices({ state }: { readonly state: State }) {
  if (!isPast.value) return <FirstSteps />;
  return (
    <p class="first">
      The swarm {state.nodes.some(Boolean) ? 'had no services' : 'did not exist'} at that time.
    </p>
  );
}

const FirstSteps = () => (
  <section class="first">
    <p>The swarm is running and has no services yet. On a machine with the docker CLI:</p>
    <pre>{'docker service create --name web --replicas 3 \\\n  --publish 8080:80 nginx'}</pre>
    <p>or a whole stack:</p>
    <pre>{'natswarm plan -c stack.yml shop\ndocker stack deploy -c stack.yml shop'}</pre>
    <p class="quiet">
      To add machines, run the command that <code>docker swarm join-token worker</code> prints on
      them.
    </p>
  </section>
);
