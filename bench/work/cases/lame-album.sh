#!/bin/bash
# Eight MP3 encoders at once, each of which reads and writes in small blocks.
# packages: lame sox parallel openssh-client
# long: 6
# by hand: parallel
set -e
case $1 in
prepare) exec sox -R -n -b 16 -c 2 -r 44100 take.wav synth 10 brownnoise synth 10 square mix 110-1760 gain -8 repeat $((15 * TIMES - 1)) ;;
by-hand) seq 8 | parallel -j2 -S :,n2,n3,n4 --workdir "$PWD" 'lame --silent -V2 --tn {} take.wav track{}.mp3' ;;
*) seq 8 | xargs -P8 -I{} lame --silent -V2 --tn {} take.wav track{}.mp3 ;;
esac
md5sum track*.mp3
