#!/bin/sh
# Does the codec write and read the same bytes on other architectures, and do frames and checksums hold? Builds the
# programs here for each with Debian's cross compilers, runs them under qemu-user. Installs what is missing.
#
#   tests/cross/run.sh [arm64] [armhf] [riscv64]        default: all
#
# One line an architecture, and a JUnit file if JUNIT names one; exit code 0 only if all agree with
# tests/golden/columns_v2.bin to columns_v5.bin.
set -u
cd "$(dirname "$0")/../.." || exit 1

architectures=${*:-arm64 armhf riscv64}
out=build/cross
mkdir -p "$out"

# Sets triplet, emulator and packages.
describe() {
    case $1 in
    arm64) triplet=aarch64-linux-gnu emulator=qemu-aarch64 ;;
    armhf) triplet=arm-linux-gnueabihf emulator=qemu-arm ;;
    riscv64) triplet=riscv64-linux-gnu emulator=qemu-riscv64 ;;
    *) echo "$1: unknown; known are arm64, armhf, riscv64" >&2; exit 2 ;;
    esac
    packages="gcc-$triplet libc6-dev-$1-cross qemu-user libxxhash-dev"
}

install() {
    # shellcheck disable=SC2086  # A list of words.
    dpkg-query -W -f '${db:Status-Status}\n' $packages 2>&1 | grep -qvx installed || return 0
    as_root=
    [ "$(id -u)" = 0 ] || as_root=sudo
    # shellcheck disable=SC2086
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y install --no-install-recommends \
        $packages >"$out/install.log" 2>&1
}

sources="tests/cross/columns.c tests/support/golden_columns.c
    storage/base/bytes.c storage/base/check.c storage/base/cpu.c storage/base/err.c
    storage/base/shown_name.c storage/base/types.c
    storage/codec/column.c storage/codec/column_aggregate.c storage/codec/column_float.c
    storage/codec/column_int.c storage/codec/column_int_read.c storage/codec/column_string.c
    storage/codec/column_time.c storage/codec/simd.c storage/codec/simd_kernels.c
    storage/codec/column_dictionary.c storage/codec/column_grid.c storage/codec/pack.c"
frame_sources="tests/cross/frames.c client/common/protocol/message.c storage/block/tombstone.c
    storage/base/bytes.c storage/base/check.c storage/base/err.c storage/base/shown_name.c
    storage/base/types.c"
checksum_sources="tests/unit/storage/base/test_crc32c.c storage/base/crc32c.c tests/cross/runner.c"

# build ARCHITECTURE PROGRAM SOURCE...
build() {
    log=$out/$1.log
    program=$2
    shift 2
    "$triplet-gcc" -std=gnu11 -O2 -ffp-contract=off -Wall -Wextra -Werror -I. -D_GNU_SOURCE \
        -DSIMD_TABLE=simd_kernels_scalar -idirafter /usr/include -static "$@" -lm \
        -ffunction-sections -Wl,--gc-sections \
        -o "$program" 2>>"$log"
}

# checksum_on CPU yes|no: the unit test passes on this CPU, and executes its CRC instructions or not.
checksum_on() {
    used=no trace=$out/checksum-$architecture.trace
    "$emulator" -cpu "$1" -d in_asm -D "$trace" "$out/checksum-$architecture" || return
    if grep -qE '[[:space:]]crc32c[bwx][[:space:]]' "$trace"; then used=yes; fi
    echo "CRC instructions on $1: $used"
    [ "$used" = "$2" ]
}

# QEMU has no 64-bit ARM CPU without those instructions.
checksums() {
    case $architecture in
    arm64) checksum_on cortex-a53 yes ;;
    armhf) checksum_on max yes && checksum_on cortex-a7 no ;;
    riscv64) checksum_on rv64 no ;;
    esac
}

failed=0
cases=
for architecture in $architectures; do
    describe "$architecture"
    # xxhash.h is the same everywhere; behind all other folders, so that nothing else is found there.
    # shellcheck disable=SC2086
    if : >"$out/$architecture.log" && install &&
        build "$architecture" "$out/columns-$architecture" $sources &&
        build "$architecture" "$out/frames-$architecture" $frame_sources &&
        build "$architecture" "$out/checksum-$architecture" -isystem tests/cross $checksum_sources &&
        answer=$("$emulator" "$out/columns-$architecture" tests/golden 2>&1 &&
            "$emulator" "$out/frames-$architecture" 2>&1 && checksums 2>&1); then
        echo "$architecture: $answer"
        cases="$cases<testcase name=\"cross.$architecture\" status=\"run\"/>"
    else
        echo "$architecture: FAILED: ${answer:-see $out/$architecture.log}"
        cases="$cases<testcase name=\"cross.$architecture\" status=\"fail\"><failure/></testcase>"
        failed=1
    fi
    answer=
done
[ -z "${JUNIT:-}" ] || echo "<testsuite>$cases</testsuite>" >"$JUNIT"
exit "$failed"
