#include "apps/hivectl/arguments/retention_options.hpp"

#include <array>
#include <cstdint>
#include <vector>

#include "base/duration.hpp"
#include "base/text.hpp"

namespace hive::hivectl {
namespace {

struct kept_outcome {
  const char* name;
  std::string retention_options::*text;
  std::int64_t (v1::Retention::*get)() const;
  void (v1::Retention::*set)(std::int64_t);

  [[nodiscard]] std::string option() const { return std::string{"--keep-"} + name; }
};

constexpr std::array<kept_outcome, 3> kept_outcomes{{
    {"completed", &retention_options::completed, &v1::Retention::completed_ms, &v1::Retention::set_completed_ms},
    {"failed", &retention_options::failed, &v1::Retention::failed_ms, &v1::Retention::set_failed_ms},
    {"canceled", &retention_options::canceled, &v1::Retention::canceled_ms, &v1::Retention::set_canceled_ms},
}};

}  // namespace

void add_retention_options(CLI::App& command, retention_options& options, CLI::Option* excluded) {
  for (const kept_outcome& outcome : kept_outcomes) {
    const std::string help = std::string{"Retention if "} + outcome.name + ", such as 1h or 30d; none for the default";
    auto* option = command.add_option(outcome.option(), options.*outcome.text, help);
    if (excluded != nullptr) option->excludes(excluded);
  }
}

result<v1::Retention> change_retention(const retention_options& options, v1::Retention times) {
  for (const kept_outcome& outcome : kept_outcomes) {
    const std::string& text = options.*outcome.text;
    if (text.empty()) continue;
    const auto ms = text == "none" ? result<std::int64_t>{std::int64_t{0}} : parse_time_option(text, outcome.option());
    if (!ms) return ms.failure();
    (times.*outcome.set)(*ms);
  }
  return times;
}

std::string retention_text(const v1::Retention& times) {
  std::vector<std::string> parts;
  for (const kept_outcome& outcome : kept_outcomes) {
    if (const std::int64_t ms = (times.*outcome.get)(); ms != 0)
      parts.push_back(std::string{outcome.name} + " " + format_duration_ms(ms));
  }
  return join(parts);
}

}  // namespace hive::hivectl
