/** The commands of `skein` that need no running cluster. Each loads when it is used. */
import type { Commands } from '../../cli/program.js'

export const LAB_COMMANDS: Commands = {
  demo: async () => (await import('./demo/demo-command.js')).demoCommand(),
  simulate: async () => (await import('./simulate/simulate-command.js')).simulateCommand(),
  accuracy: async () => (await import('./accuracy/accuracy-command.js')).accuracyCommand(),
  load: async () => (await import('./load/load-command.js')).loadCommand(),
}
