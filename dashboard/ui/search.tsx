import { useSignal } from '@preact/signals';
import type { FileRow, PageTask } from '../model/protocol.ts';
import { useFetch } from './use-fetch.ts';
import { type Found, find, taskIdIn } from './find.ts';
import { useModal } from './modal.ts';
import { go, now, present } from './model.ts';

const keys = [
  ['/', 'find'],
  ['m', 'change grouping'],
  ['← ↑ ↓ →', 'on the map'],
  ['Esc', 'back'],
] as const;

/** Renders the search dialog, which finds objects by name and past states by time. */
export function Search({ onClose }: { readonly onClose: () => void }) {
  const dialog = useModal();
  const query = useSignal('');
  const chosen = useSignal(0);
  const { data: files = [], error } = useFetch<readonly FileRow[]>('files');
  const taskId = taskIdIn(query.value);
  const { data: task } = useFetch<PageTask>(taskId && `tasks/${taskId}`);
  const state = present.value;
  const found = state ? find(query.value, state, { files, task }, now.value) : [];
  // Without a match, the default has neither a view nor a time, so Enter only closes the dialog.
  const open = ({ view, at }: Found | undefined = { kind: 'time', label: '', more: '' }): void => {
    dialog.current?.close();
    if (view) go({ view });
    else if (at !== undefined) go({ at });
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === 'Enter') open(found[chosen.value]);
    else if (by) chosen.value = Math.max(0, Math.min(found.length - 1, chosen.value + by));
    else return;
    event.preventDefault();
  };
  return (
    <dialog id="search" ref={dialog} aria-label="Find" onClose={onClose}>
      <input
        type="text"
        role="combobox"
        placeholder="Service, node, task, network, address, or a time such as 3:00"
        aria-label="Find"
        aria-expanded="true"
        aria-controls="found"
        aria-activedescendant={found.length > 0 ? `found-${chosen.value}` : undefined}
        autocomplete="off"
        value={query.value}
        onInput={(event) => {
          query.value = event.currentTarget.value;
          chosen.value = 0;
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="found" role="listbox" aria-label="Found">
        {found.map((each, i) => (
          <li
            key={`${each.kind} ${each.label} ${i}`}
            id={`found-${i}`}
            role="option"
            aria-selected={i === chosen.value}
            onClick={() => open(each)}
          >
            <b>{each.label}</b>
            <span>{each.more}</span>
            <i>{each.kind}</i>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p class="none">No matches.</p>}
      {error !== undefined && (
        <p class="none">Secrets, configs and task IDs are unknown: {error}</p>
      )}
      <p class="keys">
        {keys.map(([key, what]) => (
          <span key={key}>
            <kbd>{key}</kbd> {what}
          </span>
        ))}
      </p>
    </dialog>
  );
}
