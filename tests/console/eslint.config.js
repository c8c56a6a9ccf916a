export { default } from '../../api/console/eslint.config.js';
