#include "core/expr/process_template.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "core/expr/file_value.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/literal_code.hpp"
#include "core/expr/process_words.hpp"
#include "core/expr/shell/command_words.hpp"
#include "core/expr/spelling.hpp"
#include "core/expr/text_template.hpp"

namespace hive::expr {
namespace {

/// Strings of a payload that a program runs as code.
struct code_field {
  std::string key;
  std::size_t first = 0;  // in a list
  std::size_t last = 0;
  bool is_shell = false;
  std::string program;

  [[nodiscard]] bool covers(const json_place& place) const {
    const std::size_t depth = key == "script" || key == "stdin" ? 1 : 2;
    return place.key == key && place.depth == depth && place.index >= first && place.index <= last;
  }
};

void add_code_field(const code_source& code, const std::string& key, std::size_t words, std::vector<code_field>& to) {
  using place = code_source::place;
  if (code.from == place::standard_input) to.push_back({"stdin", 0, 0, code.is_shell, code.program});
  if (code.from == place::word) to.push_back({key, code.index, code.index, code.is_shell, code.program});
  if (code.from == place::remaining) to.push_back({key, code.index, words, false, code.program});
}

std::vector<code_field> find_code_fields(const value& payload) {
  std::vector<code_field> fields;
  const value script = payload.member("script");
  if (!script.is_string()) {
    const std::vector<std::string> words = words_of(payload.member("argv"));
    add_code_field(find_code(words), "argv", words.size(), fields);
    return fields;
  }
  // The worker appends the script's path to the interpreter. `sh -c PATH` starts the file as a program.
  for (auto words : {words_of(payload.member("interpreter")), interpreter_words(script.as_string())}) {
    if (words.empty()) continue;
    const code_source code = find_script_code(words);
    words.emplace_back("script");
    const bool names_script = code.index + 1 == words.size();
    if (code.is_shell && code.from == code_source::place::word && names_script) continue;
    add_code_field(code, "interpreter", words.size(), fields);
    const std::string name = words.front().substr(words.front().rfind('/') + 1);
    fields.push_back({"script", 0, 0, code.is_shell, code.program.empty() ? name : code.program});
    break;
  }
  return fields;
}

/// Whether an expression may choose the program or its options, so that the code fields are known only later.
bool has_computed_program(const value& payload, const std::vector<code_field>& fields) {
  const auto is_template = [](const std::string& text) { return text.find("${{") != std::string::npos; };
  const value script = payload.member("script");
  std::vector<std::string> words = words_of(payload.member(script.is_string() ? "interpreter" : "argv"));
  if (script.is_string() && words.empty()) words = interpreter_words(script.as_string());
  if (payload.member("argv").is_string() || payload.member("interpreter").is_string()) return true;
  // The last argument cannot turn another argument into code.
  if (!script.is_string() && !words.empty() && !payload.member("stdin").is_string()) words.pop_back();
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (!is_template(words[i])) continue;
    return fields.empty() || fields.front().key != "argv" || i != fields.front().first;
  }
  return false;
}

const code_field* field_at(const std::vector<code_field>& fields, const json_place& place) {
  const auto found =
      std::find_if(fields.begin(), fields.end(), [&](const code_field& one) { return one.covers(place); });
  return found == fields.end() ? nullptr : &*found;
}

/// JSON cannot carry every spelling of a number, and workers of release 1.0.0 would respell the others.
value with_numbers_as_text(const value& what, const json_place& place) {
  const bool is_words = place.key == "argv" || place.key == "interpreter" || place.key == "env";
  const bool is_text = place.depth == (is_words ? 2 : 1) && (is_words || place.key == "stdin" || place.key == "script");
  if (is_text) return has_spelled_number(what) ? value{to_text(what)} : what;
  if (!is_words || place.depth != 1 || !what.is_list()) return what;
  list words;
  for (const value& word : what.as_list()) words.push_back(has_spelled_number(word) ? value{to_text(word)} : word);
  return value{std::move(words)};
}

/// The value of a template that no shell reads.
result<value> fill_data(const text_template& source, const json_place& place, scope& from, budget& cost) {
  const auto what = source.evaluate(from, cost);
  const auto shown = what ? from.with_paths(*what, cost) : what;
  if (!shown) return shown.failure();
  if (place.key == "stdin" && is_file(*what) && shown->is_string())
    return error{errc::invalid_argument, "would be the file's path, not its content; write < FILE in the command", {}};
  return with_numbers_as_text(*shown, place);
}

/// The code at `place` with literal values; nothing if no shell reads it.
result<std::optional<shell_code>> literal_code_at(const std::vector<code_field>& fields, const text_template& source,
                                                  const json_place& place, const text_source& text_of, budget& cost,
                                                  bool follows_groups) {
  // One expression can also give the list or the payload that contains the code.
  const bool gives_code = std::any_of(fields.begin(), fields.end(), [&](const code_field& one) {
    return one.is_shell && (one.covers(place) || place.depth == 0 || (place.depth == 1 && place.key == one.key));
  });
  if (auto whole = gives_code ? check_whole_code(source) : result<void>{}; !whole) return whole.failure();
  const code_field* const field = field_at(fields, place);
  if (field == nullptr || !takes_shell_code(field->program)) return std::optional<shell_code>{};
  auto code = make_literal_code(source, field->program, field->is_shell, text_of, cost, follows_groups);
  if (!code) return code.failure();
  return std::optional{*std::move(code)};
}

result<std::string> fill_fields(std::string_view payload, const std::vector<code_field>& fields, scope& from,
                                budget& cost, bool follows_groups) {
  const text_source evaluate = [&](const expression& embedded) -> result<value> {
    const auto what = embedded.evaluate(from, cost);
    return what ? from.with_paths(*what, cost) : what;
  };
  const template_filler fill = [&](const text_template& source, const json_place& place) -> result<value> {
    const auto code = literal_code_at(fields, source, place, evaluate, cost, follows_groups);
    if (!code) return code.failure();
    if (const std::optional<shell_code>& literal = *code) return value{literal->text};
    return fill_data(source, place, from, cost);
  };
  return fill_json_template(payload, fill, cost);
}

void add_value_risks(const shell_code& code, std::vector<code_risk>& risks) {
  for (std::size_t i = 0; i < code.values.size(); ++i) {
    const shell_value& one = code.values[i];
    if (!one.evaluator.empty() || (one.is_command && !one.is_quote))
      risks.push_back({code.expressions[i]->text_references(), one.evaluator});
  }
}

/// For code that another program than a shell reads.
void add_program_risks(const text_template& source, const std::string& program, std::vector<code_risk>& risks) {
  for (const text_template::part& part : source.parts()) {
    for (const expression& embedded : part.embedded) risks.push_back({embedded.text_references(), program});
  }
}

}  // namespace

result<std::string> fill_process_template(std::string_view payload, scope& from, budget& cost, bool follows_groups) {
  if (!may_have_templates(payload)) return std::string{payload};
  const auto source = read_process_payload(payload);
  if (!source) return source.failure();
  std::vector<code_field> fields = find_code_fields(*source);
  if (!has_computed_program(*source, fields) && !source->is_string())
    return fill_fields(payload, fields, from, cost, follows_groups);
  // The first pass costs the same work as the second, and a step pays only for one.
  budget trial = cost;
  auto plain = fill_fields(payload, {}, from, trial, follows_groups);
  const auto known = plain ? read_process_payload(*plain) : result<value>{plain.failure()};
  if (known) fields = find_code_fields(*known);
  if (known && !fields.empty()) return fill_fields(payload, fields, from, cost, follows_groups);
  cost = trial;
  return known ? std::move(plain) : result<std::string>{known.failure()};
}

std::string with_changed_code(std::string_view payload, const std::function<std::string(const std::string&)>& change) {
  const auto source = read_process_payload(payload);
  const std::vector<code_field> fields = source ? find_code_fields(*source) : std::vector<code_field>{};
  if (fields.empty()) return std::string{payload};
  const auto replace = [&change](value& code) {
    if (code.is_string()) code = change(code.as_string());
  };
  map changed = source->as_map();
  for (const code_field& field : fields) {
    const auto found = changed.find(field.key);
    if (found == changed.end()) continue;
    replace(found->second);
    if (!found->second.is_list()) continue;
    list words = found->second.as_list();
    for (std::size_t at = field.first; at <= field.last && at < words.size(); ++at) replace(words[at]);
    found->second = std::move(words);
  }
  return write_json(value{std::move(changed)});
}

result<std::vector<code_risk>> check_process_template(std::string_view payload, const type_lookup& types) {
  std::vector<code_risk> risks;
  if (!may_have_templates(payload)) return risks;
  const auto source = read_process_payload(payload);
  if (!source) return source.failure();
  const std::vector<code_field> fields = find_code_fields(*source);
  if (fields.empty()) return risks;
  const text_source sample = [&](const expression& embedded) -> result<value> {
    return value{literal_sample(embedded, types)};
  };
  const template_filler check = [&](const text_template& found, const json_place& place) -> result<value> {
    budget of_step;
    const auto code = literal_code_at(fields, found, place, sample, of_step, /*follows_groups=*/true);
    if (!code) return code.failure();
    if (const std::optional<shell_code>& literal = *code) {
      add_value_risks(*literal, risks);
    } else if (const code_field* const field = field_at(fields, place); field != nullptr && !is_one_expression(found)) {
      add_program_risks(found, field->program, risks);
    }
    return value{true};
  };
  budget cost;
  cost.work_left = ~std::uint64_t{0};
  const auto checked = fill_json_template(payload, check, cost);
  if (!checked) return checked.failure();
  return risks;
}

}  // namespace hive::expr
