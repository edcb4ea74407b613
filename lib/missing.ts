/** A rejection handler for file operations: a missing file yields `fallback`; other errors leave the result unknown, and are thrown. */
export const ifMissing =
  <T>(fallback: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code === 'ENOENT') return fallback;
    throw error;
  };
