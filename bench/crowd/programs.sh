#!/bin/bash
# The programs of bench:crowd. `programs.sh prepare` makes their input in an empty directory, and `programs.sh NAME`
# runs one there, for a few seconds of CPU time. Each prints the same in every run.
# packages: 7zip argon2 bc bzip2 cadical default-jdk-headless ffmpeg flac g++ gawk ghostscript git golang-go
# packages: imagemagick jq lame lua5.4 php-cli python3-numpy r-base-core ruby sox sqlite3 stockfish xz-utils zstd
set -e -o pipefail
sources=/tmp/sources
node=$(command -v node)

prepare() {
  cat /usr/lib/x86_64-linux-gnu/libavcodec.so.*.*.* /usr/lib/x86_64-linux-gnu/libgs.so.*.* > binary
  head -c 8M binary > part
  gawk 'BEGIN { srand(1); for (n = 0; n < 2e6; n++) printf "%x %d\n", rand() * 2 ^ 18, rand() * 1e9 }' > table
  head -n 400000 table | gawk '{ printf "{\"key\":\"%s\",\"value\":%d}\n", $1, $2 }' > table.json
  gawk 'BEGIN { srand(1); print "p cnf 300 1278"
    for (n = 1; n <= 3834; n++) printf "%d %s", (1 + int(rand() * 300)) * (rand() < 0.5 ? -1 : 1), n % 3 ? "" : "0\n" }' > formula
  sox -R -n -b 16 -c 2 -r 44100 take.wav synth 10 brownnoise synth 10 square mix 110-1760 gain -8 repeat 11
  magick -size 1600x1200 -seed 7 plasma:green-blue scan.jpg
  javac -d . $sources/Trees.java
  go build -o trees $sources/trees.go
  git init -q history
  for revision in $(seq 60); do
    head -n $((40000 + 300 * revision)) table | sed "$revision~97d" > history/table
    git -C history add table
    git -C history -c user.name=ada -c user.email=ada@n1 commit -qm "$revision"
  done
}

case $1 in
prepare) prepare ;;
7z) 7z a -txz -an -so -mmt=2 part ;;
argon2) echo secret | argon2 saltsalt -id -m 18 -t 10 -r ;;
bc) echo 'scale = 2400; 4 * a(1)' | bc -l ;;
bzip2) bzip2 -c table part ;;
cadical) cadical -q -c 100000 formula || (($? == 10 || $? == 20)) ;;
convert) magick scan.jpg -resize 120% -sharpen 0x2 -resize 800x600 -strip ppm:- ;;
ffmpeg) ffmpeg -nostdin -v error -f lavfi -i testsrc2=d=5:s=1280x720 -c:v libx264 -threads 3 -f h264 - ;;
flac) flac --totally-silent -8 -e -c take.wav ;;
g++) g++ -O1 -S -o - $sources/patterns.cc ;;
gawk) gawk '{ sum[$1] += $2 } END { for (key in sum) total += sum[key] % 7; print total }' table table ;;
git) git -C history pack-objects -q --all --stdout --threads=2 --window=60 < /dev/null > history.pack && git -C history log --format=%s ;;
go) ./trees 800 ;;
gs) gs -q -r150 -sDEVICE=png16m -o - -c '/Times-Roman 9 selectfont 28 { 20 9 760 { dup 20 exch moveto 20 { dup 9 string cvs show } repeat pop } for showpage } repeat' ;;
gzip) gzip -9nc table ;;
java) java -Xmx256m Trees 4000 ;;
jq) jq -sc 'group_by(.key)[] | map(.value) | add' table.json ;;
lame) lame --silent -V2 take.wav - ;;
lua) lua5.4 -e 't = {} for n = 1, 3e6 do t[n] = n * 7919 % 100003 end table.sort(t) print(t[1e6])' ;;
node) "$node" $sources/trees.mjs 1700 ;;
numpy) python3 -c 'import numpy; draw = numpy.random.default_rng(0).random; print(sum(abs(numpy.fft.rfft(draw(1 << 22))).max() for _ in range(16)))' ;;
perl) perl -ne '$seen{$1}++ while /(\w\w)/g; END { print "$_ $seen{$_}\n" for sort keys %seen }' table ;;
php) php -r "\$text = ''; for (\$n = 0; \$n < 1.5e7; \$n++) \$text = md5(\$text); echo \$text;" ;;
python) python3 -c 'import json; print(sum(len(json.dumps(json.loads(line))) for line in open("table.json")))' ;;
R) Rscript -e 'set.seed(1); max(replicate(2000, summary(lm(sample(Sepal.Length) ~ Petal.Width, iris))[["r.squared"]]))' ;;
ruby) ruby -e 'p (1..10).to_a.permutation.count { |order| order.first(4).sum == order.last(4).sum }' ;;
sort) sort -S 16M -T . --parallel=2 -k2,2n table ;;
sqlite3) sqlite3 '' 'create table t(key, value)' '.separator " "' '.import table t' 'select count(*) from (select sum(value) from t group by key)' ;;
stockfish) /usr/games/stockfish bench 16 1 11 2>&1 | grep 'Nodes searched' ;;
xz) xz -T1 -c part ;;
zstd) zstd -19 -T2 -c part ;;
*) exit 2 ;;
esac
