/** The thread's file. deploy/bundle.js replaces it by its code, because an upgrade may replace the files below a running daemon. */
export const threadProgram: URL | string = new URL('thread.js', import.meta.url);
