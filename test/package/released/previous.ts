/** The release whose programs must keep working, and whose nodes can run beside the current code. */
export const PREVIOUS_RELEASE = { version: '0.8.0', commit: '0ef30a5', snippetCount: 32 }
