#include "loadgen/html.h"

#include <math.h>
#include <string.h>

static const char style[] =
    ":root{color-scheme:light dark;--page:#f4f6f8;--card:#fff;--ink:#16212c;--soft:#5b6977;"
    "--rule:#e2e7ec;--good:#12784a;--bad:#c42f3a;--c0:#0b7bc0;--c1:#d9730d;--c2:#8a56d6;"
    "--c3:#14956b;--c4:#cf4590;--c5:#8f8410;--c6:#0d9aa8;--c7:#9a5b3c;--c8:#4a56d0}"
    "@media(prefers-color-scheme:dark){:root{--page:#0e141a;--card:#171f28;--ink:#e6ecf2;"
    "--soft:#97a6b5;--rule:#293541;--good:#55d096;--bad:#ff8088;--c0:#4fb4f2;--c1:#f5a550;"
    "--c2:#b794f6;--c3:#4fd1a1;--c4:#f284bd;--c5:#d4ca55;--c6:#5ad6e2;--c7:#d39c7f;--c8:#939cf7}}"
    "*{box-sizing:border-box}"
    "body{margin:0;background:var(--page);color:var(--ink);"
    "font:15px/1.5 Inter,system-ui,sans-serif}"
    "main{max-width:1120px;margin:auto;padding:40px 24px;display:grid;gap:16px;"
    "grid-template-columns:repeat(2,minmax(0,1fr))}"
    "header,.wide,.tiles{grid-column:1/-1}"
    "h1{margin:4px 0;font-size:clamp(24px,5vw,38px);line-height:1.2;letter-spacing:-.02em}"
    "h2{margin:0 0 8px;font-size:16px}"
    "p{margin:0;color:var(--soft);overflow-wrap:anywhere}"
    "small{color:var(--soft);font-size:13px;font-weight:400}"
    ".brand{color:var(--c0);font-weight:600}"
    ".good{color:var(--good)}.bad{color:var(--bad)}"
    "section,.tiles div,.verdict{background:var(--card);border:1px solid var(--rule);"
    "border-radius:10px;padding:16px 20px}"
    "section>p{margin-top:8px;font-size:13px}"
    ".verdict{margin-top:20px;padding:12px 20px;border-left:4px solid}"
    ".tiles{display:grid;gap:16px;grid-template-columns:repeat(4,minmax(0,1fr))}"
    ".tiles b{display:block;font-size:26px;font-weight:600}"
    ".legend{display:flex;flex-wrap:wrap;gap:0 16px;font-size:13px;overflow-wrap:anywhere}"
    "i{display:inline-block;width:9px;height:9px;margin-right:6px;border-radius:50%;"
    "background:currentColor}"
    ".plot{position:relative;height:190px;margin:18px 10px 26px 44px;font-size:12px}"
    ".plot svg{display:block;width:100%;height:100%;overflow:visible}"
    "path{fill:none;stroke:currentColor;stroke-width:2;stroke-linejoin:round;"
    "stroke-linecap:round;vector-effect:non-scaling-stroke}"
    ".rule{stroke:var(--rule);stroke-width:1}.area{fill:currentColor;stroke:none;opacity:.1}"
    ".x,.y{position:absolute;color:var(--soft);white-space:nowrap}"
    ".x{top:100%;transform:translate(-50%,6px)}.y{right:100%;transform:translate(-8px,50%)}"
    ".at,.warm{position:absolute;top:0;bottom:0}"
    ".warm{background:#8882;color:var(--soft);text-indent:6px;white-space:nowrap}"
    ".at:hover{background:#8883}.at:hover div{display:block}"
    ".at div{display:none;position:absolute;z-index:1;padding:6px 10px;white-space:nowrap;"
    "background:var(--card);border:1px solid var(--rule);border-radius:6px;pointer-events:none}"
    ".scroll{overflow-x:auto}"
    "table{width:100%;border-collapse:collapse;font-size:14px;font-variant-numeric:tabular-nums}"
    "td,th{padding:7px 0 7px 14px;text-align:right;white-space:nowrap}"
    "tr+tr{border-top:1px solid var(--rule)}th{color:var(--soft);font-weight:400}"
    "td:first-child,th:first-child{padding-left:0;text-align:left}"
    ".bar{width:60%}.bar div{height:8px;min-width:2px;border-radius:4px;background:var(--c0)}"
    "dl{display:grid;grid-template-columns:auto 1fr;gap:8px 24px;margin:0;font-size:14px}"
    "dt{color:var(--soft)}dd{margin:0;overflow-wrap:anywhere}"
    "code{font:13px ui-monospace,monospace;white-space:pre-wrap}"
    "@media(max-width:720px){main{padding:24px 12px}section{grid-column:1/-1;padding:14px}"
    ".tiles{grid-template-columns:repeat(2,minmax(0,1fr))}.tiles div{padding:12px 14px}"
    ".tiles b{font-size:22px}dl{display:block}dd{margin-bottom:8px}}";

void html_begin(FILE *out, const char *title)
{
    fputs("<!DOCTYPE html>\n<html lang=en><head><meta charset=utf-8>\n"
          "<meta name=viewport content='width=device-width,initial-scale=1'>\n"
          "<meta http-equiv=Content-Security-Policy "
          "content=\"default-src 'none'; style-src 'unsafe-inline'\">\n<title>",
          out);
    html_text(out, title);
    fprintf(out, "</title>\n<style>%s</style></head>\n<body><main>\n", style);
}

void html_end(FILE *out)
{
    fputs("</main></body></html>\n", out);
}

void html_text(FILE *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (strchr("<>&'\"", *text) != NULL)
            fprintf(out, "&#%d;", *text);
        else
            fputc(*text, out);
    }
}

void html_number(FILE *out, double value)
{
    if (!isfinite(value))
        fputs("&ndash;", out);
    else if (value >= 999.5e9)
        fprintf(out, "%.*f&nbsp;T", value < 9.995e12 ? 2 : value < 99.95e12, value / 1e12);
    else if (value >= 999.5e6)
        fprintf(out, "%.3g&nbsp;G", value / 1e9);
    else if (value >= 999.5e3)
        fprintf(out, "%.3g&nbsp;M", value / 1e6);
    else if (value >= 1e4)
        fprintf(out, "%.3g&nbsp;k", value / 1e3);
    else
        fprintf(out, value >= 100 ? "%.0f" : "%.3g", value);
}

void html_count(FILE *out, uint64_t count)
{
    char digits[24];
    int size = snprintf(digits, sizeof digits, "%llu", (unsigned long long)count);

    for (int i = 0; i < size; i++)
        fprintf(out, "%s%c", i > 0 && (size - i) % 3 == 0 ? "," : "", digits[i]);
}
