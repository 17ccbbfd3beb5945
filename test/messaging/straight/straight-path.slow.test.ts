/** The same calls and faults have the same results with the straight path on and off. */
import { it } from 'vitest'
import { compareStory, describeStories } from './straight-story.js'
import { noPasses } from './straight-support.js'

describeStories(0, 40)

it('a socket that is lost with an ack on only one path changes no result', () =>
  compareStory(301, false, noPasses()))
