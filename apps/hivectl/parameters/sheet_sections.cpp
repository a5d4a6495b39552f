#include "apps/hivectl/parameters/sheet_sections.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "base/text_file.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t data_sections_max = 20;

bool is_section_name(std::string_view line) { return line.starts_with('[') && line.find(']') == line.size() - 1; }

bool lists_all_samples(std::string_view name) {
  return to_lower(name) == "[data]" || to_lower(name) == "[bclconvert_data]";
}

}  // namespace

std::string data_section::text() const {
  return std::string(line_number_at(above, above.size()) - 1, '\n').append(rows);
}

std::vector<data_section> find_data_sections(std::string_view text) {
  std::vector<data_section> sections;
  bool has_begun = false;
  bool is_in_data = false;
  for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
    end = std::min(text.find_first_of("\r\n", begin), text.size());
    const std::string_view line = trim(text.substr(begin, end - begin), " \",;\t|");
    if (is_section_name(line)) {
      if (sections.size() == data_sections_max) break;
      has_begun = true;
      is_in_data = lists_all_samples(line) || to_lower(line).ends_with("_data]");
      if (is_in_data) sections.push_back({line, text.substr(0, end), {}});
    } else if (is_in_data) {
      sections.back().rows = text.substr(0, end).substr(sections.back().above.size());
    } else if (!has_begun && !line.empty() && !line.starts_with('#') && !line.starts_with("sep=")) {
      break;
    }
  }
  std::stable_partition(sections.begin(), sections.end(), [](const auto& one) { return lists_all_samples(one.name); });
  return sections;
}

}  // namespace hive::hivectl
