/** The dashboard's entry point. The server marks the page of a transport. */
import { themeSwitch } from '../../page/theme.js'
import { DASHBOARD_LIMITS } from './limits.js'
import { memberPage } from './member-page.js'
import { place } from './panels/panel.js'
import { transportPage } from './transport-page.js'

place('theme').append(themeSwitch())
const show = document.body.classList.contains('of-transport') ? transportPage() : memberPage()
setInterval(show, DASHBOARD_LIMITS.textEveryMs)
document.addEventListener('visibilitychange', show)
show()
