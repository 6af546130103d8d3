---
millrace_loadgen_options: --duration 10 --rate 10000 --batch 100 --series 1000 --verify
