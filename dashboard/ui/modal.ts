import { useLayoutEffect, useRef } from 'preact/hooks';

/** A dialog that has the focus as soon as it exists. `useEffect` would wait for a frame, and keys typed meanwhile would be lost. */
export function useModal() {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return dialog;
}
