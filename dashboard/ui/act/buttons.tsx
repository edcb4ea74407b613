import { useSignal } from '@preact/signals';
import type { PageNode, ServiceDetails, PageService, ProblemRow } from '../../model/protocol.ts';
import { isJob } from '../../model/tally.ts';
import { findings } from '../model.ts';
import { ActionDialog, type ChosenAction } from './dialog.tsx';
import { rollbackTitle } from './steps.ts';

/** Returns the rollback of the stack's release if a problem advises it. */
function releaseRollback(stack: string | undefined): readonly ChosenAction[] {
  const isAdvised = findings.value.some(
    (one) => one.remedy === 'release-rollback' && one.stack === stack,
  );
  if (stack === undefined || !isAdvised) return [];
  return [{ do: 'release-rollback', stack, title: 'Roll back release' }];
}

export function StackActions({ stack }: { readonly stack: string }) {
  const actions = releaseRollback(stack);
  return actions.length > 0 && <Buttons actions={actions} main="release-rollback" />;
}

/** Renders the action buttons of a service. Each opens a dialog with a preview. The one that a problem advises is highlighted. */
export function ServiceActions(props: {
  readonly service: PageService;
  readonly details: ServiceDetails | undefined;
  readonly problems: readonly ProblemRow[];
}) {
  const { service, details, problems } = props;
  const ofRelease = releaseRollback(service.stack);
  const advisesOwnRollback = problems.some(({ remedy }) => remedy === 'service-rollback');
  const main = advisesOwnRollback ? 'rollback' : ofRelease[0]?.do;
  const actions: ChosenAction[] = [...ofRelease];
  if (service.mode === 'replicated') actions.push({ do: 'scale', service, title: 'Scale' });
  actions.push({ do: 'image', service, title: 'Change image' });
  if (details?.rollback) {
    const title = rollbackTitle(details.rollback, details.image);
    actions.push({ do: 'rollback', service, title });
  }
  if (!isJob(service)) actions.push({ do: 'restart', service, title: 'Restart tasks' });
  return <Buttons key={service.id} actions={actions} main={main} />;
}

/** Renders a button for each availability that the node does not have, and one that rebalances the swarm. */
export function NodeActions({ node }: { readonly node: PageNode }) {
  const isActive = node.availability === undefined;
  const actions: ChosenAction[] = [];
  if (!isActive) actions.push({ do: 'activate', node, title: 'Activate' });
  if (node.availability !== 'drain') actions.push({ do: 'drain', node, title: 'Drain' });
  if (node.availability !== 'pause') actions.push({ do: 'pause', node, title: 'Pause' });
  actions.push({ do: 'rebalance', title: 'Rebalance all nodes' });
  return <Buttons key={node.id} actions={actions} main={undefined} />;
}

/** Renders the buttons, and the dialog of the one that was pressed. `main` names the highlighted action. */
function Buttons(props: {
  readonly actions: readonly ChosenAction[];
  readonly main: string | undefined;
}) {
  const open = useSignal<ChosenAction | undefined>(undefined);
  return (
    <div class="acts">
      {props.actions.map((action) => (
        <button
          type="button"
          key={action.do}
          class={action.do === props.main ? 'main' : undefined}
          onClick={() => {
            open.value = action;
          }}
        >
          {action.title}
        </button>
      ))}
      {open.value && (
        <ActionDialog
          chosen={open.value}
          onClose={() => {
            open.value = undefined;
          }}
        />
      )}
    </div>
  );
}
