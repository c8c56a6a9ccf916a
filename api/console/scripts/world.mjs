// Writes src/pages/protection/dashboard/world.json, the map of the dashboard. It is committed: run
// this only to change it. Its tools are no dependencies of the console; install them elsewhere:
//
//   npm install world-atlas@2.0.2 topojson-client@3.1.0 topojson-simplify@3.0.3 d3-geo@3.1.2 \
//     i18n-iso-countries@7.14.0
//   node PATH/TO/world.mjs            # in that folder
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const installed = createRequire(join(process.cwd(), 'package.json'));
const load = async (name) => import(pathToFileURL(installed.resolve(name)).href);
const { geoEqualEarth, geoPath } = await load('d3-geo');
const { feature } = await load('topojson-client');
const { presimplify, simplify } = await load('topojson-simplify');
const { numericToAlpha2 } = installed('i18n-iso-countries');

const WIDTH = 1000;
const MARGIN = 4;
/** The map is cut through the Bering Strait, not through Siberia. */
const TURNED = [-11, 0];
/** Bends that span fewer square degrees than this are straightened. */
const MIN_BEND = 0.1;
/** In square units of the map. Smaller islands are left out, and smaller countries get a dot. */
const MIN_ISLAND = 1.5;
const MIN_COUNTRY = 14;
const ANTARCTICA = 'AQ';

/** Countries that the atlas has without a number. */
const BY_NAME = { Kosovo: 'XK', Somaliland: 'SO', 'N. Cyprus': 'CY' };
/** Longitude and latitude of the countries that the atlas lacks, or has as a part of another. */
const LACKING = {
  BQ: [-68.3, 12.2],
  BV: [3.4, -54.4],
  CC: [96.8, -12.2],
  CX: [105.6, -10.5],
  GF: [-53.1, 4.0],
  GI: [-5.4, 36.1],
  GP: [-61.6, 16.2],
  MQ: [-61.0, 14.6],
  RE: [55.5, -21.1],
  SJ: [16.0, 78.5],
  TK: [-171.8, -9.2],
  TV: [179.2, -8.5],
  UM: [166.6, 19.3],
  YT: [45.2, -12.8],
};

const atlas = JSON.parse(readFileSync(installed.resolve('world-atlas/countries-50m.json'), 'utf8'));
const licence = readFileSync(installed.resolve('world-atlas/LICENSE'), 'utf8');
const { features } = feature(simplify(presimplify(atlas), MIN_BEND), atlas.objects.countries);

const codeOf = ({ id, properties }) => BY_NAME[properties.name] ?? numericToAlpha2(id ?? '');
const shown = features.filter((country) => ![undefined, ANTARCTICA].includes(codeOf(country)));
const all = {
  type: 'FeatureCollection',
  features: [
    ...shown,
    { type: 'Feature', geometry: { type: 'MultiPoint', coordinates: Object.values(LACKING) } },
  ],
};
const projection = geoEqualEarth()
  .rotate(TURNED)
  .fitWidth(WIDTH - 2 * MARGIN, all);
const [left, top] = projection.translate();
projection.translate([left + MARGIN, top + MARGIN]);
const height = Math.ceil(geoPath(projection).bounds(all)[1][1]) + MARGIN;

/** The outlines of a country as whole numbers, without repeated points. */
function ringsOf(country) {
  const rings = [];
  const add = (x, y) => {
    const last = rings.at(-1).at(-1);
    const point = [Math.round(x), Math.round(y)];
    if (last === undefined || last[0] !== point[0] || last[1] !== point[1]) rings.at(-1).push(point);
  };
  const context = {
    moveTo: (x, y) => {
      rings.push([]);
      add(x, y);
    },
    lineTo: add,
    closePath: () => {},
    arc: () => {},
  };
  geoPath(projection, context)(country);
  return rings;
}

function areaOf(ring) {
  const twice = ring.reduce((sum, [x, y], n) => {
    const [nextX, nextY] = ring[(n + 1) % ring.length];
    return sum + x * nextY - nextX * y;
  }, 0);
  return Math.abs(twice) / 2;
}

/** Uses the largest island, since the middle of all islands may be far out at sea. */
function middleOf(rings) {
  const largest = rings.reduce((best, ring) => (areaOf(ring) > areaOf(best) ? ring : best));
  return [0, 1].map((axis) =>
    Math.round(largest.reduce((sum, point) => sum + point[axis], 0) / largest.length),
  );
}

/** A path of SVG with relative points, which are short: `m12 7 3-1-4 2z`. */
function pathOf(rings) {
  let fromX = 0;
  let fromY = 0;
  return rings
    .map((ring) => {
      let x = fromX;
      let y = fromY;
      [fromX, fromY] = ring[0];
      const steps = ring.flatMap((point) => {
        const step = [point[0] - x, point[1] - y];
        [x, y] = point;
        return step;
      });
      return `m${steps.join(' ').replaceAll(' -', '-')}z`;
    })
    .join('');
}

const outlines = new Map();
for (const country of shown) {
  const code = codeOf(country);
  outlines.set(code, [...(outlines.get(code) ?? []), ...ringsOf(country)]);
}
const countryPaths = {};
const dots = {};
for (const [code, rings] of outlines) {
  const islands = rings.filter((ring) => areaOf(ring) >= MIN_ISLAND);
  if (islands.length > 0) countryPaths[code] = pathOf(islands);
  if (islands.reduce((sum, ring) => sum + areaOf(ring), 0) < MIN_COUNTRY) dots[code] = middleOf(rings);
}
for (const [code, place] of Object.entries(LACKING)) dots[code] = projection(place).map(Math.round);

const sorted = (table) => Object.fromEntries(Object.entries(table).sort(([a], [b]) => (a < b ? -1 : 1)));
const credit = `Made with Natural Earth (public domain) and world-atlas. ${licence.replaceAll(/\s+/g, ' ').trim()}`;
const world = { credit, width: WIDTH, height, lands: sorted(countryPaths), dots: sorted(dots) };
const file = new URL('../src/pages/protection/dashboard/world.json', import.meta.url);
writeFileSync(file, `${JSON.stringify(world, null, 1)}\n`);
console.log(
  `${new Set([...Object.keys(countryPaths), ...Object.keys(dots)]).size} countries, ${Object.keys(countryPaths).length} outlines`,
);
