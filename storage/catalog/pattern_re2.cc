#include "storage/catalog/pattern_re2.h"

#include <memory>
#include <new>
#include <vector>

#include <re2/re2.h>

struct pattern_re2 {
    RE2 re2;
    RE2::Anchor anchor;
    std::vector<re2::StringPiece> groups; /* Empty unless it captures. */
    std::vector<re2::StringPiece> names;  /* Of those groups; borrowed from `re2`. */
};

struct pattern_re2 *pattern_re2_new(const char *text, size_t size, bool whole, bool captures,
                                    int64_t memory_max)
{
    RE2::Options options(RE2::Quiet);

    options.set_encoding(whole ? RE2::Options::EncodingLatin1 : RE2::Options::EncodingUTF8);
    options.set_dot_nl(whole);
    options.set_never_capture(!captures);
    options.set_max_mem(memory_max);
    try {
        std::unique_ptr<pattern_re2> program(
            new pattern_re2{{re2::StringPiece(text, size), options},
                            whole ? RE2::ANCHOR_BOTH : RE2::UNANCHORED,
                            {},
                            {}});

        if (captures && program->re2.ok()) {
            program->groups.resize(pattern_re2_group_count(program.get()) + 1);
            program->names.resize(program->groups.size());
            for (const auto &named : program->re2.NamedCapturingGroups())
                program->names[static_cast<size_t>(named.second)] = named.first;
        }
        return program.release();
    } catch (const std::bad_alloc &) {
        return nullptr;
    }
}

void pattern_re2_free(struct pattern_re2 *program)
{
    delete program;
}

enum pattern_re2_status pattern_re2_check(const struct pattern_re2 *program,
                                          const char **ret_reason)
{
    *ret_reason = program->re2.error().c_str();
    if (program->re2.error_code() == RE2::ErrorPatternTooLarge)
        return PATTERN_RE2_TOO_LARGE;
    return program->re2.ok() ? PATTERN_RE2_OK : PATTERN_RE2_MALFORMED;
}

uint32_t pattern_re2_size(const struct pattern_re2 *program)
{
    return static_cast<uint32_t>(program->re2.ProgramSize());
}

uint32_t pattern_re2_group_count(const struct pattern_re2 *program)
{
    return static_cast<uint32_t>(program->re2.NumberOfCapturingGroups());
}

int pattern_re2_match(struct pattern_re2 *program, const char *value, size_t size)
{
    try {
        return program->re2.Match({value, size}, 0, size, program->anchor, program->groups.data(),
                                  static_cast<int>(program->groups.size()));
    } catch (const std::bad_alloc &) {
        return -1;
    }
}

const char *pattern_re2_group(const struct pattern_re2 *program, const char *name, size_t size,
                              size_t *ret_size)
{
    size_t count = program->groups.size(), group = 0, digits = 0;

    for (; digits < size && name[digits] >= '0' && name[digits] <= '9' && group < count; digits++)
        group = group * 10 + static_cast<size_t>(name[digits] - '0');
    if (digits < size || (size > 1 && name[0] == '0')) {
        for (group = 0; group < count && program->names[group] != re2::StringPiece(name, size);)
            group++;
    }
    *ret_size = group < count ? program->groups[group].size() : 0;
    return *ret_size > 0 ? program->groups[group].data() : "";
}
