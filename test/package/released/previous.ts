/** The release whose programs must keep working, and whose nodes can run beside the current code. */
export const PREVIOUS_RELEASE = { version: '0.9.0', commit: '33ee12b', snippetCount: 31 }
