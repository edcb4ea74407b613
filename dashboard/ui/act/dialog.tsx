/**
 * The dialog that confirms an action, such as scaling a service. It first requests a preview, which has the version of the target. The
 * action is sent with that version, so the server refuses it with 409 if the target has changed since. The preview is then loaded again.
 */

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

/** Renders an action's dialog: the preview, the equivalent command and, with `--write`, the button that runs the action. */
export function ActionDialog(props: {
  readonly chosen: ChosenAction;
  readonly onClose: () => void;
}) {
  const { chosen, onClose } = props;
  const dialog = useModal();
  const field = useSignal(initialFieldValue(chosen));
  const pressedEnterBeforePreview = useSignal(false);
  const action = actionOf(chosen, field.value);
  const close = (): void => dialog.current?.close();
  const { preview, error, isBusy, carryOut } = usePreview(action, close);
  const { mayWrite } = access.value;
  const message = action ? error : hints[chosen.do === 'scale' ? 'scale' : 'image'];
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' || event.isComposing) return;
    // Without this, the same key press would activate the button that gets the focus when the dialog closes.
    event.preventDefault();
    pressedEnterBeforePreview.value = mayWrite && !preview;
    if (mayWrite) carryOut();
  };
  return (
    <dialog id="ask" ref={dialog} aria-labelledby="asked" onClose={onClose}>
      <h2 id="asked">{[chosen.title, nameOf(chosen)].filter(Boolean).join(': ')}</h2>
      {(chosen.do === 'scale' || chosen.do === 'image') && (
        <label>
          {chosen.do === 'scale' ? 'Tasks' : 'Image'}
          <input
            type="text"
            inputMode={chosen.do === 'scale' ? 'numeric' : 'text'}
            value={field.value}
            aria-invalid={!action}
            onFocus={(event) => chosen.do === 'scale' && event.currentTarget.select()}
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
            {action ? buttonOf(action) : chosen.title}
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

/** Builds the request for an action, or returns undefined while the dialog's field is empty or invalid. */
function actionOf(chosen: ChosenAction, field: string): Action | undefined {
  if (chosen.do === 'rebalance') return { do: 'rebalance' };
  if ('stack' in chosen) return { do: chosen.do, stack: chosen.stack };
  if ('node' in chosen) return { do: chosen.do, node: chosen.node.id };
  const service = chosen.service.id;
  if (chosen.do === 'scale')
    return /^\d{1,6}$/.test(field) ? { do: 'scale', service, replicas: Number(field) } : undefined;
  if (chosen.do === 'image')
    return /^\S+$/.test(field) ? { do: 'image', service, image: field } : undefined;
  return { do: chosen.do, service };
}

function initialFieldValue(chosen: ChosenAction): string {
  if (chosen.do === 'scale') return String(chosen.service.wanted);
  if (chosen.do === 'image') return chosen.service.image;
  return '';
}

/** Requests a preview after each change of a field, and carries out the action only while its own preview is shown. */
function usePreview(action: Action | undefined, close: () => void) {
  // A preview is stored with the key of its action, so that it is never shown for another value of the field.
  const key = JSON.stringify(action);
  const loaded = useSignal<{ readonly key: string; readonly preview: Preview } | undefined>(
    undefined,
  );
  const preview = action && loaded.value?.key === key ? loaded.value.preview : undefined;
  const error = useSignal('');
  const isBusy = useSignal(false);
  const fetchPreview = async (signal?: AbortSignal): Promise<void> => {
    if (action)
      loaded.value = { key, preview: await server.post<Preview>('preview', action, signal) };
  };
  useEffect(() => {
    const scope = new AbortController();
    error.value = '';
    const loadPreview = (): void => {
      fetchPreview(scope.signal).catch((reason: unknown) => {
        if (scope.signal.aborted) return;
        loaded.value = undefined;
        error.value = errorText(reason);
      });
    };
    // The first preview is requested at once. Later ones wait for a pause in typing.
    const timer = setTimeout(loadPreview, loaded.peek() ? DEBOUNCE_MS : 0);
    return () => {
      clearTimeout(timer);
      scope.abort();
    };
  }, [key]);

  const submit = async (): Promise<void> => {
    if (!preview || isBusy.value) return;
    isBusy.value = true;
    try {
      await server.post('actions', { ...action, version: preview.version });
      close();
    } catch (reason) {
      error.value = errorText(reason);
      const isPreviewOutdated = reason instanceof HttpError && reason.status === 409;
      if (isPreviewOutdated)
        await fetchPreview().catch((previewError: unknown) => {
          error.value = errorText(previewError);
        });
    } finally {
      isBusy.value = false;
    }
  };
  const carryOut = (): void => {
    submit().catch(() => {});
  };
  return { preview, error: error.value, isBusy: isBusy.value, carryOut };
}

function nameOf(chosen: ChosenAction): string {
  if ('service' in chosen) return shortName(chosen.service);
  if ('node' in chosen) return chosen.node.name;
  return 'stack' in chosen ? chosen.stack : '';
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
