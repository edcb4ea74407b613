import type { FunctionDefinitions, WrappedFunctionsFromDefinitions } from 'node:ffi';

/** Loads functions of the C library. Returns undefined if it lacks one of them, or if this Node.js has no `node:ffi`. */
export function loadLibc<const T extends FunctionDefinitions>(
  definitions: T,
): WrappedFunctionsFromDefinitions<T> | undefined {
  // The warning that the module is experimental would appear among a command's own warnings, and in the daemon's log.
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = (): void => undefined;
  try {
    return process.getBuiltinModule('node:ffi').dlopen(null, definitions).functions;
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
