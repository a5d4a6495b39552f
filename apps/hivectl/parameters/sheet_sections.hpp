#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace hive::hivectl {

/// A table in an Illumina sample sheet, such as [Data] or [BCLConvert_Data].
struct data_section {
  std::string_view name;   // with its brackets
  std::string_view above;  // the sheet up to the end of the line with that name
  std::string_view rows;

  /// The rows, after as many empty lines as keep their line numbers.
  [[nodiscard]] std::string text() const;
};

/// The first 20 tables, beginning with the one that lists all samples. Empty unless the text begins with a section.
/// The text must outlive the result.
std::vector<data_section> find_data_sections(std::string_view text);

}  // namespace hive::hivectl
