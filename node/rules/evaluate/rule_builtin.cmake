# Embeds the project's alert rules into node_core, as rule_builtin_alerts.
set(alerts ${PROJECT_SOURCE_DIR}/ansible/roles/observe/files/alerts.yml)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${alerts})
file(READ ${alerts} alert_bytes HEX)
string(REGEX REPLACE ".." "0x\\0," alert_bytes ${alert_bytes})
file(CONFIGURE OUTPUT rule_builtin_alerts.c @ONLY CONTENT [[
#include "node/rules/evaluate/rule_builtin.h"
static const unsigned char text[] = {@alert_bytes@};
const struct slice rule_builtin_alerts = {(const char *)text, sizeof text};
]])
target_sources(node_core PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/rule_builtin_alerts.c)
