import { useSignal } from '@preact/signals';
import type { PageNode, ServiceDetails, PageService } from '../../model/protocol.ts';
import { isJob } from '../../model/tally.ts';
import { ActionDialog, type Wanted } from './dialog.tsx';
import { rollbackTitle } from './steps.ts';

/** The actions on a service. Each opens a dialog with a preview. */
export function ServiceActions(props: {
  readonly service: PageService;
  readonly details: ServiceDetails | undefined;
}) {
  const { service, details } = props;
  const isStopped = service.update?.state === 'paused';
  const { id } = service;
  const back = details?.rollback && rollbackTitle(details.rollback, details.image);
  const actions: readonly Wanted[] = [
    ...(service.mode === 'replicated' ? [{ do: 'scale', service, title: 'Scale' } as const] : []),
    { do: 'image', service, title: 'Change image' },
    ...(back === undefined ? [] : [{ do: 'rollback', service, title: back } as const]),
    ...(isJob(service) ? [] : [{ do: 'restart', service, title: 'Restart tasks' } as const]),
  ];
  return <Buttons key={id} actions={actions} main={isStopped ? 'rollback' : undefined} />;
}

export function NodeActions({ node }: { readonly node: PageNode }) {
  const actions: readonly Wanted[] = [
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
  readonly actions: readonly Wanted[];
  readonly main: string | undefined;
}) {
  const open = useSignal<Wanted | undefined>(undefined);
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
