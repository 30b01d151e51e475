import {expect} from 'chai'
import {
  added,
  chowned,
  copied,
  CREATED,
  DAY,
  edited,
  ELF,
  judge,
  late,
  many,
  MIB,
  SQLITE,
  unpacked,
  type TestFile,
} from './layers.js'

const USERS = ['/etc/passwd', '/etc/group', '/etc/shadow'].flatMap((path) => [edited(path), copied(`${path}-`)])

/**
 * What images write outside their usual mounts. Each row names the GitHub repository, and the start-up script or
 * Dockerfile in it, that the steps and folders come from. Names in copied folders, and all sizes, are samples.
 */
const IMAGES: readonly (readonly [string, readonly TestFile[]])[] = [
  [
    'nginx/docker-nginx, entrypoint/10-listen-on-ipv6-by-default.sh',
    [edited('/etc/nginx/conf.d/default.conf'), added('/run/nginx.pid'), late('/var/cache/nginx/proxy_temp/1')],
  ],
  [
    'pi-hole/docker-pi-hole, src/bash_functions.sh',
    [
      ...USERS,
      chowned('/macvendor.db', {head: SQLITE, bytes: 3 * MIB}),
      chowned('/usr/bin/pihole-FTL', {head: ELF, bytes: 20 * MIB}),
      edited('/crontab.txt'),
      edited('/etc/crontabs/root'),
      late('/var/log/pihole/pihole.log', {bytes: 400 * MIB}),
    ],
  ],
  [
    'paperless-ngx/paperless-ngx, docker/rootfs/etc/s6-overlay/s6-rc.d/init-tesseract-langs/run',
    [
      ...many(30, (n) => unpacked(`/usr/share/tesseract-ocr/5/tessdata/lang${n}.traineddata`, {bytes: 10 * MIB})),
      added('/var/lib/apt/lists/Packages.lz4', {bytes: 20 * MIB}),
      edited('/var/lib/dpkg/status'),
    ],
  ],
  [
    'NginxProxyManager/nginx-proxy-manager, docker/rootfs/etc/s6-overlay/s6-rc.d/prepare/30-ownership.sh',
    [
      chowned('/etc/nginx/nginx.conf'),
      chowned('/etc/nginx/conf.d/default.conf'),
      ...many(3000, (n) => chowned(`/opt/certbot/lib/python3.11/site-packages/certbot/m${n}.py`, {bytes: MIB / 8})),
      late('/var/lib/logrotate/status'),
    ],
  ],
  [
    'gethomepage/homepage, docker-entrypoint.sh',
    [
      added('/app/config', {type: 'symlink', bytes: 0}),
      ...many(200, (n) => chowned(`/app/.next/static/chunks/${n}.js`)),
      chowned('/app/.next/static/media/background.jpg', {bytes: MIB}),
    ],
  ],
  [
    'FreshRSS/FreshRSS, Docker/entrypoint.sh',
    [
      edited('/etc/php/7.4/apache2/php.ini'),
      edited('/var/www/FreshRSS/Docker/env.txt'),
      added('/var/spool/cron/crontabs/root'),
      ...many(900, (n) => chowned(`/var/www/FreshRSS/app/File${n}.php`)),
      chowned('/var/www/FreshRSS/docs/img/screenshot.png', {bytes: MIB}),
    ],
  ],
  [
    'TandoorRecipes/recipes, boot.sh',
    [
      ...many(400, (n) => copied(`/opt/recipes/staticfiles/vue/js/chunk${n}.js`)),
      copied('/opt/recipes/staticfiles/images/header.jpg', {bytes: MIB}),
      added('/opt/recipes/staticfiles/staticfiles.json'),
      ...many(80, (n) => late(`/opt/recipes/cookbook/__pycache__/m${n}.pyc`)),
    ],
  ],
  [
    'roundcube/roundcubemail-docker, templates/docker-entrypoint.sh',
    [
      ...many(2000, (n) => copied(`/var/www/html/program/lib/File${n}.php`, {modifiedAt: CREATED - DAY})),
      copied('/var/www/html/program/resources/dummy.pdf', {modifiedAt: CREATED - DAY}),
      added('/var/www/html/config/config.inc.php'),
      added('/var/www/html/config/config.docker.inc.php'),
      edited('/etc/locale.gen'),
      added('/usr/lib/locale/locale-archive', {bytes: 3 * MIB}),
      late('/tmp/roundcube-temp/attachment.pdf'),
    ],
  ],
  [
    'phpmyadmin/docker, docker-entrypoint.sh',
    [
      added('/etc/phpmyadmin/config.secret.inc.php'),
      added('/etc/phpmyadmin/config.user.inc.php', {bytes: 0}),
      edited('/etc/apache2/ports.conf'),
      ...many(60, (n) => late(`/sessions/sess_${n}`)),
    ],
  ],
  [
    'Stirling-Tools/Stirling-PDF, scripts/init.sh and Dockerfile',
    [
      ...USERS,
      copied('/usr/share/tessdata/eng.traineddata', {bytes: 23 * MIB}),
      chowned('/app.jar', {bytes: 150 * MIB}),
      ...many(12, (n) => chowned(`/usr/share/fonts/opentype/noto/Noto${n}.ttf`, {bytes: 15 * MIB})),
      unpacked('/usr/lib/libQt6WebEngineCore.so.6', {head: ELF, bytes: 170 * MIB}),
      unpacked('/usr/share/calibre/quick_start/eng.epub'),
    ],
  ],
]

describe('the files that popular images write by themselves', () => {
  for (const [source, files] of IMAGES) {
    it(`${source.split(',')[0]} is no problem, and refuses no update`, () => {
      const {data, oversized} = judge(files)
      expect([...data, ...oversized]).to.deep.equal([])
    })
  }
})
