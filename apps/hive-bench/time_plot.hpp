#pragma once

#include <string>
#include <vector>

namespace hive::bench {

/// Line charts, one above the other, that share a time axis. Texts must not contain XML markup.
struct time_plot {
  struct line {
    std::string name;            // for the legend; may be empty
    std::vector<double> values;  // one for each of `seconds`
  };
  struct panel {
    std::string title;
    std::vector<line> lines;  // at most three
    bool is_logarithmic = false;
  };
  /// A named period, shaded in all panels. One without a length is drawn as a line.
  struct period {
    std::string name;
    double from_seconds = 0;
    double to_seconds = 0;
  };

  std::string title;
  std::vector<double> seconds;  // ascending, positive and not empty
  std::vector<panel> panels;
  std::vector<period> periods;
};

/// A complete SVG document. It has a white background, so that it is readable on dark pages too.
std::string to_svg(const time_plot& plot);

}  // namespace hive::bench
