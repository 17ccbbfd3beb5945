import { BUGS, type Bug } from './bugs.js'
import { HOLES } from './holes.js'
import { LOST_WORK } from './lost-work.js'
import { RELAPSES } from './relapses.js'

export const ALL_BUGS: readonly Bug[] = [...BUGS, ...HOLES, ...RELAPSES, ...LOST_WORK]
