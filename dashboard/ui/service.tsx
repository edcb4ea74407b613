import { useSignal } from '@preact/signals';
import {
  cellState,
  type JobCounts,
  type ServiceDetails,
  type PageService,
} from '../model/protocol.ts';
import { ServiceActions } from './act/buttons.tsx';
import { useFetch } from './use-fetch.ts';
import { LastLines } from './logs.tsx';
import { access, hrefOf, isPast, shown, shownAt, problems } from './model.ts';
import { jobWords, Progress, updateText } from './overview.tsx';
import {
  Age,
  Back,
  Columns,
  Facts,
  Gone,
  Reasons,
  ShowMore,
  Title,
  ProblemDetails,
} from './parts.tsx';
import { Sign } from './sign.tsx';
import { lastFailed, type SlotRow, slotRows } from './slots.ts';
import { numberOf, type State } from '../model/state.ts';
import { cellsOf, isJob, isUpdating, shortName, templateTitle } from '../model/tally.ts';
import { UsageOfService } from './usage.tsx';
import { WhyPending } from './why.tsx';
import {
  bytes,
  duration,
  formatNumber,
  jobCountWords,
  labelText,
  many,
  moment,
} from '../model/words.ts';

/**
 * Renders a service: problems, actions, last log lines, tasks and settings. Its `number` is its index in the state's arrays. The state has
 * only a summary, so the `details` are requested from the server. A past state (`isPast`) has no details, actions or logs.
 */
export function Service({ id }: { readonly id: string }) {
  const state = shown.value;
  const number = state ? numberOf(state.services, id) : -1;
  const service = state?.services[number];
  const revision = state && service ? revisionOf(state, number, service) : '';
  const path = service && !isPast.value ? `services/${encodeURIComponent(service.id)}` : undefined;
  const { data: details, error } = useFetch<ServiceDetails>(path, revision);
  if (!state) return null;
  if (!service) return <Gone what="service" />;
  const ownProblems = problems.value.filter(({ services }) => services?.includes(number));
  // `jobs` marks a job template. Its table shows the tasks of its dispatched jobs, which its own details do not describe.
  const taskDetails = service.jobs ? undefined : details;
  const rows = slotRows(state, number, taskDetails);
  const pending = rows.find(({ sign, task }) => sign === 'waits' && task !== undefined);
  const failed = details && lastFailed(details.tasks);
  return (
    <>
      <Back />
      <Title name={shortName(service)}>{subtitle(service, state, number)}</Title>
      {ownProblems.map((problem) => (
        <ProblemDetails key={problem.key} problem={problem} />
      ))}
      {isUpdating(service) && (
        <div class="why">
          <Sign kind="next" />
          <h3>{updateText(service)}</h3>
          <Age at={service.update?.startedAt} />
          <Progress number={number} state={state} />
        </div>
      )}
      {!isPast.value && !service.isRemoved && (
        <ServiceActions service={service} details={details} problems={ownProblems} />
      )}
      {error !== undefined && <p class="error">{error}</p>}
      {taskDetails && taskDetails.reasons.length > 0 && ownProblems.length === 0 && (
        <Reasons reasons={taskDetails.reasons} />
      )}
      {pending?.task !== undefined && <WhyPending task={pending.task} revision={revision} />}
      {!isPast.value && service.jobs && <Jobs jobs={service.jobs} />}
      {!isPast.value && !service.jobs && access.value.hasLogs && (
        <LastLines service={service} task={ownProblems.length > 0 ? failed : undefined} />
      )}
      <Slots rows={rows} state={state} hasDetails={taskDetails !== undefined} />
      <UsageOfService name={service.name} />
      {details && <Settings service={service} details={details} state={state} />}
    </>
  );
}

const Jobs = ({ jobs }: { readonly jobs: JobCounts }) => (
  <section>
    <h3>Jobs</h3>
    <p>{jobCountWords(jobs).join(', ')}</p>
    <p class="quiet">
      List jobs with <code>docker service ls -f mode=replicated-job</code>, and read their output
      with <code>docker service logs JOB</code>.
    </p>
  </section>
);

/** Returns a key that changes whenever the service's details may have changed. */
function revisionOf({ cells }: State, number: number, service: PageService): string {
  const tasks = cellsOf(cells, number).map((cell) => `${cells.state[cell]}${cells.since[cell]}`);
  return `${service.changedAt} ${service.wanted} ${service.update?.state} ${tasks.join()}`;
}

function subtitle(service: PageService, { cells }: State, number: number): string {
  // Each cell is one task. The states up to `last` are those of running tasks.
  const runningCells = cellsOf(cells, number).filter(
    (cell) => (cells.state[cell] ?? 0) <= cellState.last,
  );
  const kind = modeText(service, runningCells.length);
  const stack = service.stack === undefined ? '' : `stack ${service.stack}, `;
  const changed = service.changedAt ? `. Changed ${moment(service.changedAt, shownAt.value)}` : '';
  return `${stack}${service.jobs ? templateTitle(service) : kind}${changed}`;
}

/** Describes how a service runs: as a job, on every node, or with a number of replicas. */
function modeText(service: PageService, runningCount: number): string {
  if (isJob(service)) return `a job, ${jobWords(service, runningCount)}${nextRunText(service)}`;
  if (service.mode === 'global')
    return `global (one task per node), ${formatNumber(service.wanted)} in total`;
  return many(service.wanted, 'task');
}

function nextRunText({ nextRunAt }: PageService): string {
  if (nextRunAt === undefined || isPast.value) return '';
  return `, next run ${moment(nextRunAt, shownAt.value)}`;
}

const SHOWN = 40;

function Slots(props: {
  readonly rows: readonly SlotRow[];
  readonly state: State;
  readonly hasDetails: boolean;
}) {
  const isOpen = useSignal(false);
  const { rows, state, hasDetails } = props;
  if (rows.length === 0) return null;
  const columns = ['Task', 'State', 'Version', 'Node', 'Since', ...(hasDetails ? ['Before'] : [])];
  return (
    <section>
      <h3 id="tasks">Tasks</h3>
      <table class="slots" aria-labelledby="tasks">
        <Columns names={columns} />
        <tbody>
          {rows.slice(0, isOpen.value ? rows.length : SHOWN).map((row) => (
            <Slot key={row.key} row={row} state={state} hasDetails={hasDetails} />
          ))}
        </tbody>
      </table>
      <ShowMore hidden={rows.length - SHOWN} isOpen={isOpen} />
    </section>
  );
}

function Slot(props: {
  readonly row: SlotRow;
  readonly state: State;
  readonly hasDetails: boolean;
}) {
  const { row, state, hasDetails } = props;
  const node = state.nodes[row.node];
  return (
    <tr>
      <td>{row.name}</td>
      <td class="state" title={row.error}>
        <Sign kind={row.sign} />
        {row.words}
      </td>
      <td class="tag">{row.tag}</td>
      <td>{node && <a href={hrefOf({ kind: 'node', id: node.id })}>{node.name}</a>}</td>
      <td class="when">
        <Age at={row.since} />
      </td>
      {hasDetails && (
        <td class="before">
          {row.before.map(({ sign, words }, i) => (
            <Sign key={i} kind={sign} title={words} />
          ))}
        </td>
      )}
    </tr>
  );
}

function Settings(props: {
  readonly service: PageService;
  readonly details: ServiceDetails;
  readonly state: State;
}) {
  const { service, details, state } = props;
  const size = ({ cpus, memory }: ServiceDetails['limits']): string =>
    [cpus !== undefined && `${cpus} CPU`, memory !== undefined && bytes(memory)]
      .filter(Boolean)
      .join(', ');
  const networks = details.networks.map((id, i) => (
    <span key={id}>
      {i > 0 && ', '}
      <a class="link" href={hrefOf({ kind: 'network', id })}>
        {state.networks.find((network) => network.id === id)?.name ?? id}
      </a>
    </span>
  ));
  return (
    <section>
      <h3>Settings</h3>
      <Facts
        facts={[
          ['Image', details.image],
          ['Ports', service.ports],
          ['Networks', networks.length > 0 && networks],
          ['Secrets', details.secrets.join(', ')],
          ['Configs', details.configs.join(', ')],
          [
            'Environment',
            details.env.length > 0 && [
              details.env.join(', '),
              <span key="names" class="quiet">
                {' '}
                (names only)
              </span>,
            ],
          ],
          ['Mounts', details.mounts.join(', ')],
          ['Limits', size(details.limits)],
          ['Reserved', size(details.reserved)],
          ['Placement', details.constraints.join(', ')],
          ['Updates', updatePolicyText(details.updates)],
          ['Labels', labelText(details.labels)],
        ]}
      />
    </section>
  );
}

/** Describes an update policy, such as `2 at a time, 10 s apart, stop-first; on failure: pause`. */
function updatePolicyText(policy: ServiceDetails['updates']): string {
  const { parallelism, delayMs, onFailure, order } = policy;
  const batch = parallelism === 0 ? 'all tasks at once' : `${parallelism} at a time`;
  const delay = delayMs > 0 ? `, ${duration(delayMs)} apart` : '';
  return `${batch}${delay}, ${order}; on failure: ${onFailure}`;
}
