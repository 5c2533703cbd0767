/**
 * Imports the global styles in order: PatternFly's base styles and tokens, then ours. Components import their
 * own styles.
 */
import '@patternfly/react-core/dist/styles/base.css';
import './tokens.css';
import './controls.css';
import './frame.css';
import './page.css';
import './states.css';
import './figures.css';
import './table.css';
import './form.css';
import './console.css';
