import { useSignal } from '@preact/signals';
import {
  type DesiredState,
  isTerminal,
  isWanted,
  type TaskState,
} from '../../domain/common/task-state.ts';
import { cellState, type NodeDetails, type PageNode } from '../model/protocol.ts';
import { NodeActions } from './act/buttons.tsx';
import { useFetch } from './use-fetch.ts';
import { availabilityOf, isDown, roleOf } from './map/scene.ts';
import { hrefOf, isPast, shown, shownAt, problems } from './model.ts';
import { Age, Back, Facts, Gone, Reasons, ShowMore, Title, ProblemDetails } from './parts.tsx';
import { Sign } from './sign.tsx';
import { UsageOfNode } from './usage.tsx';
import { numberOf, type State } from '../model/state.ts';
import { cellName, doesRun } from '../model/tally.ts';
import { signOf } from '../model/verdict.ts';
import { bytes, duration, labelText, many, percent } from '../model/words.ts';

/** Renders a node: its problems, actions, tasks, usage and hardware. Its `number` is its index in the state's arrays. */
export function Node({ id }: { readonly id: string }) {
  const state = shown.value;
  const number = state ? numberOf(state.nodes, id) : -1;
  const node = state?.nodes[number];
  const path = node && !isPast.value ? `nodes/${encodeURIComponent(node.id)}` : undefined;
  // The details are requested again whenever one of these values changes.
  const revision = `${node?.state} ${node?.availability} ${node?.manager} ${node?.stopping}`;
  const { data: details, error } = useFetch<NodeDetails>(path, revision);
  if (!state) return null;
  if (!node) return <Gone what="node" />;
  const ownProblems = problems.value.filter(({ nodes }) => nodes?.includes(number));
  const words = [
    roleOf(state, number, node) || 'worker',
    node.state,
    availabilityOf(node),
    node.addr,
  ];
  return (
    <>
      <Back />
      <Title name={node.name}>{words.filter(Boolean).join(', ')}</Title>
      {ownProblems.map((problem) => (
        <ProblemDetails key={problem.key} problem={problem} />
      ))}
      {!isPast.value && <NodeActions node={node} />}
      {error !== undefined && <p class="error">{error}</p>}
      {details && details.reasons.length > 0 && ownProblems.length === 0 && (
        <Reasons reasons={details.reasons} />
      )}
      {node.stopping !== undefined && <Stopping count={node.stopping} details={details} />}
      <Tasks number={number} node={node} state={state} />
      <UsageOfNode id={node.id} />
      <Machine number={number} node={node} state={state} details={details} />
      {details?.failing && details.failing.length > 0 && <Failing failing={details.failing} />}
    </>
  );
}

const SHOWN = 60;

/** Renders the tasks that were told to stop and have not stopped yet. A past state has only their count. */
function Stopping(props: { readonly count: number; readonly details: NodeDetails | undefined }) {
  const { count, details } = props;
  const tasks = (details?.tasks ?? []).filter(
    ({ desired, state }) => !isWanted(desired as DesiredState) && !isTerminal(state as TaskState),
  );
  return (
    <section>
      <h3 id="stopping">
        {many(count, 'task')} {count === 1 ? 'is' : 'are'} stopping
      </h3>
      <table class="slots" aria-labelledby="stopping">
        <tbody>
          {tasks.slice(0, SHOWN).map(({ id, service, name }) => (
            <tr key={id}>
              <td>
                <a href={hrefOf({ kind: 'service', id: service })}>{name}</a>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** Renders the node's tasks, those that do not run first. For a node that is down, it shows where each task's replacement runs. */
function Tasks(props: { readonly number: number; readonly node: PageNode; readonly state: State }) {
  const { number, node, state } = props;
  const isOpen = useSignal(false);
  const { cells, services } = state;
  // A cell is the index of one task in the parallel arrays of `cells`. An unused cell has the service -1.
  const nodeCells = cells.node.flatMap((at, cell) =>
    at === number && (cells.service[cell] ?? -1) >= 0 ? [cell] : [],
  );
  if (nodeCells.length === 0 && node.stopping !== undefined) return null;
  if (nodeCells.length === 0)
    return (
      <section>
        <h3>Tasks</h3>
        <p class="quiet">No tasks.</p>
      </section>
    );
  const isBad = (cell: number): number => Number(!doesRun(cells.state[cell] ?? 0));
  const rows = nodeCells.toSorted((a, b) => isBad(b) - isBad(a));
  return (
    <section>
      <h3 id="own">{node.state === 'ready' ? many(nodeCells.length, 'task') : 'Previous tasks'}</h3>
      <table class="slots" aria-labelledby="own">
        <tbody>
          {rows.slice(0, isOpen.value ? rows.length : SHOWN).map((cell) => {
            const service = services[cells.service[cell] ?? -1];
            const taskState = cells.state[cell] ?? 0;
            const name = cellName(state, cell).replace(` on ${node.name}`, '');
            return (
              <tr key={cell}>
                <td>
                  {service ? (
                    <a href={hrefOf({ kind: 'service', id: service.id })}>{name}</a>
                  ) : (
                    name
                  )}
                </td>
                <td class="state">
                  <Sign kind={signOf[taskState] ?? 'runs'} />
                  {taskState === cellState.lost
                    ? replacementText(state, cell)
                    : stateWords[taskState]}
                </td>
                <td class="when">
                  <Age at={(cells.since[cell] ?? 0) * 1000} />
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
      <ShowMore hidden={rows.length - SHOWN} isOpen={isOpen} />
    </section>
  );
}

/** Indexed by `cellState`. The first three are a running task, and one that runs the new or the old version during an update. */
const stateWords = ['running', 'running', 'running', 'starting', 'pending', 'failed'];

/** Describes the replacement of a task whose node is down (`lost`): the other task in the same slot of its service. */
function replacementText({ cells, services, nodes }: State, cell: number): string {
  const service = cells.service[cell] ?? -1;
  if (services[service]?.mode === 'global') return 'restarts when the node is back';
  const replacementCell = cells.slot.findIndex(
    (slot, each) =>
      slot === cells.slot[cell] &&
      cells.service[each] === service &&
      cells.state[each] !== cellState.lost,
  );
  const node = nodes[cells.node[replacementCell] ?? -1];
  const isRunning = doesRun(cells.state[replacementCell] ?? cellState.waits);
  if (replacementCell < 0) return 'not replaced yet';
  return node ? `${isRunning ? 'runs' : 'starting'} on ${node.name}` : 'pending';
}

function Machine(props: {
  readonly number: number;
  readonly node: PageNode;
  readonly state: State;
  readonly details: NodeDetails | undefined;
}) {
  const { number, node, state, details } = props;
  const load = state.load.get(number);
  const age =
    node.since === undefined
      ? ''
      : `, before the node went down ${duration(shownAt.value - node.since)} ago`;
  return (
    <section>
      <h3>Machine</h3>
      <Facts
        facts={[
          ['Size', `${many(node.cpus, 'CPU')}, ${bytes(node.memory)} of memory`],
          [
            isDown(node) ? 'Last load' : 'Load',
            load &&
              `CPU ${percent(load.cpu)}, memory ${percent(load.memory)}, disk ${percent(load.disk)}${age}`,
          ],
          ['Zone', node.zone],
          ['System', details && `${details.os}, ${details.architecture}`],
          ['Engine', details?.engine],
          ['Labels', details && labelText(details.labels)],
          ['Message', details?.message],
        ]}
      />
    </section>
  );
}

const Failing = ({ failing }: { readonly failing: NonNullable<NodeDetails['failing']> }) => (
  <section>
    <h3>Failing natswarm components</h3>
    <Facts facts={failing.map(({ address, error }) => [address, error] as const)} />
  </section>
);
