import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { errorText } from '../../../domain/common/errors.ts';
import { HttpError } from '../../../lib/http-error.ts';
import type { Action, PageNode, PageService, Preview } from '../../model/protocol.ts';
import { useModal } from '../modal.ts';
import { access, nodeName, server } from '../model.ts';
import { shortName } from '../../model/tally.ts';
import { buttonOf, stepsOf } from './steps.ts';

/** The action that the user has chosen, with its target and the title of its button. */
export type ChosenAction = { readonly title: string } & (
  | { readonly do: 'scale' | 'image' | 'rollback' | 'restart'; readonly service: PageService }
  | { readonly do: 'drain' | 'pause' | 'activate'; readonly node: PageNode }
  | { readonly do: 'release-rollback'; readonly stack: string }
  | { readonly do: 'rebalance' }
);

const DEBOUNCE_MS = 300;

const hints = {
  scale: 'Enter a whole number from 0 to 999999.',
  image: 'Enter the name of an image, without spaces.',
} as const;

/** Builds the request for an action, or returns undefined while the dialog's field is empty or invalid. */
function actionOf(wanted: ChosenAction, field: string): Action | undefined {
  if (wanted.do === 'rebalance') return { do: 'rebalance' };
  if ('stack' in wanted) return { do: wanted.do, stack: wanted.stack };
  if ('node' in wanted) return { do: wanted.do, node: wanted.node.id };
  const service = wanted.service.id;
  if (wanted.do === 'scale')
    return /^\d{1,6}$/.test(field) ? { do: 'scale', service, replicas: Number(field) } : undefined;
  if (wanted.do === 'image')
    return /^\S+$/.test(field) ? { do: 'image', service, image: field } : undefined;
  return { do: wanted.do, service };
}

const initialFieldValue = (wanted: ChosenAction): string =>
  wanted.do === 'scale'
    ? String(wanted.service.wanted)
    : wanted.do === 'image'
      ? wanted.service.image
      : '';

/** Requests a preview after each change of a field, and carries out the action only while its own preview is shown. */
function usePreview(action: Action | undefined, close: () => void) {
  const key = JSON.stringify(action);
  const last = useSignal<{ readonly key: string; readonly preview: Preview } | undefined>(
    undefined,
  );
  const preview = action && last.value?.key === key ? last.value.preview : undefined;
  const error = useSignal('');
  const isBusy = useSignal(false);
  const show = async (signal?: AbortSignal): Promise<void> => {
    if (action)
      last.value = { key, preview: await server.post<Preview>('preview', action, signal) };
  };
  useEffect(() => {
    const scope = new AbortController();
    error.value = '';
    const loadPreview = (): void => {
      show(scope.signal).catch((reason: unknown) => {
        if (scope.signal.aborted) return;
        last.value = undefined;
        error.value = errorText(reason);
      });
    };
    // The first preview is requested at once. Later ones wait for a pause in typing.
    const timer = setTimeout(loadPreview, last.peek() ? DEBOUNCE_MS : 0);
    return () => {
      clearTimeout(timer);
      scope.abort();
    };
  }, [key]);

  const start = async (): Promise<void> => {
    if (!preview || isBusy.value) return;
    isBusy.value = true;
    try {
      await server.post('actions', { ...action, version: preview.version });
      close();
    } catch (reason) {
      error.value = errorText(reason);
      // another user has changed the object: the preview is outdated
      if (reason instanceof HttpError && reason.status === 409)
        await show().catch((again: unknown) => {
          error.value = errorText(again);
        });
    } finally {
      isBusy.value = false;
    }
  };
  const carryOut = (): void => {
    start().catch(() => {});
  };
  return { preview, error: error.value, isBusy: isBusy.value, carryOut };
}

function nameOf(wanted: ChosenAction): string {
  if ('service' in wanted) return shortName(wanted.service);
  if ('node' in wanted) return wanted.node.name;
  return 'stack' in wanted ? wanted.stack : '';
}

/** Renders an action's dialog: the preview, the equivalent command and, with `--write`, the button that runs the action. */
export function ActionDialog(props: {
  readonly wanted: ChosenAction;
  readonly onClose: () => void;
}) {
  const { wanted, onClose } = props;
  const dialog = useModal();
  const field = useSignal(initialFieldValue(wanted));
  const pressedEnterBeforePreview = useSignal(false);
  const action = actionOf(wanted, field.value);
  const close = (): void => dialog.current?.close();
  const { preview, error, isBusy, carryOut } = usePreview(action, close);
  const { mayWrite } = access.value;
  const message = action ? error : hints[wanted.do === 'scale' ? 'scale' : 'image'];
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' || event.isComposing) return;
    // otherwise the same key would press the button that gets the focus back
    event.preventDefault();
    pressedEnterBeforePreview.value = mayWrite && !preview;
    if (mayWrite) carryOut();
  };
  return (
    <dialog id="ask" ref={dialog} aria-labelledby="asked" onClose={onClose}>
      <h2 id="asked">{[wanted.title, nameOf(wanted)].filter(Boolean).join(': ')}</h2>
      {(wanted.do === 'scale' || wanted.do === 'image') && (
        <label>
          {wanted.do === 'scale' ? 'Tasks' : 'Image'}
          <input
            type="text"
            inputMode={wanted.do === 'scale' ? 'numeric' : 'text'}
            value={field.value}
            aria-invalid={!action}
            onFocus={(event) => wanted.do === 'scale' && event.currentTarget.select()}
            onKeyDown={onKeyDown}
            onInput={(event) => (field.value = event.currentTarget.value.trim())}
          />
        </label>
      )}
      {preview && <Steps preview={preview} />}
      {!preview && message === '' && <p class="quiet">Loading the preview…</p>}
      {preview && pressedEnterBeforePreview.value && (
        <p role="status">Nothing has changed yet. Press Enter again.</p>
      )}
      {message !== '' && (
        <p class="error" role="alert">
          {message}
        </p>
      )}
      {!mayWrite && (
        <p class="quiet">
          The dashboard is read-only. Run the command, or restart the dashboard with{' '}
          <code>natswarm dashboard --write</code>.
        </p>
      )}
      <div class="acts">
        {mayWrite && (
          <button type="button" class="main" disabled={isBusy || !preview} onClick={carryOut}>
            {action ? buttonOf(action) : wanted.title}
          </button>
        )}
        {preview && <Copy command={preview.command} isMain={!mayWrite} />}
        <button type="button" onClick={close}>
          Cancel
        </button>
      </div>
    </dialog>
  );
}

const Steps = ({ preview }: { readonly preview: Preview }) => (
  <>
    <ul aria-live="polite">
      {stepsOf(preview, nodeName).map((step) => (
        <li key={step}>{step}</li>
      ))}
    </ul>
    <pre>{preview.command}</pre>
  </>
);

/** Renders a button that copies the command. Browsers deny the clipboard to remote pages without HTTPS, so there it selects the text. */
function Copy({ command, isMain }: { readonly command: string; readonly isMain: boolean }) {
  const words = useSignal('Copy command');
  const copy = (event: MouseEvent): void => {
    const text = (event.currentTarget as Element).closest('dialog')?.querySelector('pre');
    const select = (): void => {
      if (text) getSelection()?.selectAllChildren(text);
      words.value = 'Selected: press Ctrl+C';
    };
    // absent for remote pages without a certificate
    const clipboard = navigator.clipboard as Clipboard | undefined;
    if (!clipboard) return select();
    clipboard.writeText(command).then(() => {
      words.value = 'Copied';
    }, select);
  };
  return (
    <button type="button" class={isMain ? 'main' : undefined} onClick={copy}>
      {words.value}
    </button>
  );
}
