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
  const { id } = service;
  const rollbackLabel = details?.rollback && rollbackTitle(details.rollback, details.image);
  const actions: readonly ChosenAction[] = [
    ...ofRelease,
    ...(service.mode === 'replicated' ? [{ do: 'scale', service, title: 'Scale' } as const] : []),
    { do: 'image', service, title: 'Change image' },
    ...(rollbackLabel === undefined
      ? []
      : [{ do: 'rollback', service, title: rollbackLabel } as const]),
    ...(isJob(service) ? [] : [{ do: 'restart', service, title: 'Restart tasks' } as const]),
  ];
  return <Buttons key={id} actions={actions} main={main} />;
}

export function NodeActions({ node }: { readonly node: PageNode }) {
  const actions: readonly ChosenAction[] = [
    // An active node's row has no `availability`.
    ...(node.availability === undefined
      ? []
      : [{ do: 'activate', node, title: 'Activate' } as const]),
    ...(node.availability === 'drain' ? [] : [{ do: 'drain', node, title: 'Drain' } as const]),
    ...(node.availability === 'pause' ? [] : [{ do: 'pause', node, title: 'Pause' } as const]),
    { do: 'rebalance', title: 'Rebalance all nodes' },
  ];
  return <Buttons key={node.id} actions={actions} main={undefined} />;
}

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
          wanted={open.value}
          onClose={() => {
            open.value = undefined;
          }}
        />
      )}
    </div>
  );
}
