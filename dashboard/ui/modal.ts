import { useLayoutEffect, useRef } from 'preact/hooks';

/** Returns a ref that opens its dialog as a modal at once. `useEffect` would wait for a frame, and keys typed meanwhile would be lost. */
export function useModal() {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return dialog;
}
