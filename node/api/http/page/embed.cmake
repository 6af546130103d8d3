# cmake -DOUT=FILE.c -DUPLOT_DIR=FOLDER -P embed.cmake: joins the web UI's files and uPlot into one
# document, and writes it as C (http_page_text), plain and compressed, with the hashes that allow its
# style sheet and its script.

# The scripts become one module, in this order, so they share their top-level names.
set(scripts dom clock zone session request range timebar selection lines states markers
    runs charted units axes gray lanes chart result download schema tree suggest
    completion history explore kinds variables value panel dashboard editor alarms preview alarmform
    health devices tasks silent rejected firing alerts webhooks fleet
    main)

# Appends a file of ours without its indentation and comment lines. No string in it may span lines.
function(append_short name result)
    file(READ ${CMAKE_CURRENT_LIST_DIR}/${name} text)
    string(REGEX REPLACE "\n *//[^\n]*" "" text "\n${text}")
    string(REGEX REPLACE "\n[ \n]+" "\n" text "${text}")
    string(STRIP "${text}" text)
    set(${result} "${${result}}${text}\n" PARENT_SCOPE)
endfunction()

# SHA-256 in base64: three hexadecimal digits make two of its own.
function(hash_of text result)
    set(digits ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/)
    string(SHA256 hex "${text}")
    string(REGEX MATCHALL "..." triples "${hex}00")
    foreach(triple ${triples})
        foreach(shift 6 0)
            math(EXPR at "(0x${triple} >> ${shift}) & 63")
            string(SUBSTRING ${digits} ${at} 1 digit)
            string(APPEND base64 ${digit})
        endforeach()
    endforeach()
    string(SUBSTRING ${base64} 0 43 base64)
    set(${result} "'sha256-${base64}='" PARENT_SCOPE)
endfunction()

if(UPLOT_DIR) # Without it, each chart says what to install.
    file(READ ${UPLOT_DIR}/uPlot.min.css css)
    file(READ ${UPLOT_DIR}/uPlot.iife.min.js js)
endif()
append_short(page.html html)
foreach(sheet page chart dashboard)
    append_short(${sheet}.css css)
endforeach()
foreach(script ${scripts})
    append_short(${script}.js js)
endforeach()
hash_of("${css}" css_hash)
hash_of("${js}" js_hash)
string(CONFIGURE "${html}" html @ONLY)
file(WRITE ${OUT}.html "${html}")
file(ARCHIVE_CREATE OUTPUT ${OUT}.gz PATHS ${OUT}.html FORMAT raw COMPRESSION GZip COMPRESSION_LEVEL 9)
file(READ ${OUT}.html plain HEX)
file(READ ${OUT}.gz packed OFFSET 8 HEX)
string(REGEX REPLACE ".." "0x\\0," plain ${plain})
# The head of gzip without its time, so that two builds are equal.
string(REGEX REPLACE ".." "0x\\0," packed 1f8b080000000000${packed})
file(WRITE ${OUT} "#include \"node/api/http/http_internal.h\"
static const unsigned char plain[] = {${plain}};
static const unsigned char packed[] = {${packed}};
const struct http_page_text http_page_text = {
    {(const char *)plain, sizeof plain},
    {(const char *)packed, sizeof packed},
    \"style-src ${css_hash}; script-src ${js_hash}\",
};
")
