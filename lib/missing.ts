/** Returns a rejection handler that turns a missing file into `fallback`. Other errors leave the result unknown, and are thrown. */
export const ifMissing =
  <T>(fallback: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code === 'ENOENT') return fallback;
    throw error;
  };
