export { default } from '../../api/console/prettier.config.js';
