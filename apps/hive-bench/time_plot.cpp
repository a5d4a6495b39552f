#include "apps/hive-bench/time_plot.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string_view>

namespace hive::bench {
namespace {

// In pixels.
constexpr double plot_width = 760;
constexpr double plot_left = 56;
constexpr double plot_right = plot_width - 20;
constexpr double first_panel_top = 76;
constexpr double panel_height = 120;
constexpr double panel_pitch = panel_height + 42;

constexpr std::array line_colors{"#0072b2", "#d55e00", "#999999"};

/// Maps values to shares of an axis, from 0 to 1.
struct plot_axis {
  double low = 0;
  double high = 1;
  bool is_logarithmic = false;
  std::vector<double> ticks{};

  [[nodiscard]] double share_of(double value) const {
    const double shown = std::clamp(value, low, high);
    return is_logarithmic ? std::log(shown / low) / std::log(high / low) : (shown - low) / (high - low);
  }
};

/// The smallest of 1, 2 or 5 times a power of ten that is not below `least`.
double round_step(double least) {
  const double power = std::pow(10, std::floor(std::log10(least)));
  for (const double factor : {1, 2, 5}) {
    if (factor * power >= least) return factor * power;
  }
  return 10 * power;
}

plot_axis value_axis(const time_plot::panel& panel) {
  double smallest = HUGE_VAL;
  double largest = 0;
  for (const auto& line : panel.lines) {
    for (const double value : line.values) {
      if (value > 0) smallest = std::min(smallest, value);
      largest = std::max(largest, value);
    }
  }
  if (largest <= 0) return {.ticks = {0, 1}};
  plot_axis made{.is_logarithmic = panel.is_logarithmic};
  if (panel.is_logarithmic) {
    const auto first = static_cast<int>(std::floor(std::log10(smallest)));
    const auto last = static_cast<int>(std::floor(std::log10(largest))) + 1;
    for (int power = first; power <= last; ++power) made.ticks.push_back(std::pow(10, power));
  } else {
    const double step = round_step(largest / 4);
    for (int index = 0; (index - 1) * step <= largest; ++index) made.ticks.push_back(index * step);
  }
  made.low = made.ticks.front();
  made.high = made.ticks.back();
  return made;
}

std::string svg_text(double x, double y, std::string_view text, std::string_view attributes = {}) {
  return fmt::format("<text x=\"{:.0f}\" y=\"{:.0f}\" {}>{}</text>\n", x, y, attributes, text);
}

double x_of(const time_plot& plot, double seconds) {
  return plot_left + (plot_right - plot_left) * std::min(seconds / plot.seconds.back(), 1.0);
}

std::string draw_periods(const time_plot& plot, double top) {
  std::string svg;
  for (const auto& period : plot.periods) {
    const double from = x_of(plot, period.from_seconds);
    svg += fmt::format("<rect x=\"{:.1f}\" y=\"{}\" width=\"{:.1f}\" height=\"{}\" fill=\"#f0dfa8\"/>\n", from, top,
                       std::max(x_of(plot, period.to_seconds) - from, 2.0), panel_height);
  }
  return svg;
}

std::string draw_panel(const time_plot& plot, const time_plot::panel& panel, double top) {
  const plot_axis axis = value_axis(panel);
  const auto y_of = [&](double value) { return top + panel_height * (1 - axis.share_of(value)); };
  std::string svg = draw_periods(plot, top) + svg_text(plot_left, top - 9, panel.title, "font-weight=\"bold\"");
  for (const double tick : axis.ticks) {
    svg += fmt::format("<path d=\"M{} {:.1f}H{}\" stroke=\"#dddddd\"/>\n", plot_left, y_of(tick), plot_right);
    svg += svg_text(plot_left - 6, y_of(tick) + 4, fmt::format("{:g}", tick), "text-anchor=\"end\"");
  }
  // Backwards, so that the first line lies on top.
  double legend_x = plot_right;
  for (auto index = panel.lines.size(); index-- > 0;) {
    const auto& line = panel.lines[index];
    const char* const color = line_colors.at(index);
    svg += fmt::format("<polyline fill=\"none\" stroke=\"{}\" stroke-width=\"1.5\" stroke-linejoin=\"round\" points=\"",
                       color);
    for (std::size_t at = 0; at < plot.seconds.size(); ++at)
      svg += fmt::format("{:.1f},{:.1f} ", x_of(plot, plot.seconds[at]), y_of(line.values.at(at)));
    svg += "\"/>\n";
    if (line.name.empty()) continue;
    legend_x -= 64;
    svg += fmt::format("<path d=\"M{} {}h16\" stroke=\"{}\" stroke-width=\"3\"/>\n", legend_x + 16, top - 13, color);
    svg += svg_text(legend_x + 37, top - 9, line.name);
  }
  return svg;
}

std::string draw_time_axis(const time_plot& plot, double y) {
  const bool is_in_minutes = plot.seconds.back() >= 300;
  const double unit_seconds = is_in_minutes ? 60 : 1;
  const double end = plot.seconds.back() / unit_seconds;
  const double step = round_step(end / 11);
  std::string svg;
  for (int index = 0; index * step <= end * 1.001; ++index) {
    svg += svg_text(x_of(plot, index * step * unit_seconds), y + 18, fmt::format("{:g}", index * step),
                    "text-anchor=\"middle\"");
  }
  return svg + svg_text((plot_left + plot_right) / 2, y + 36, is_in_minutes ? "Minutes" : "Seconds",
                        "text-anchor=\"middle\"");
}

}  // namespace

std::string to_svg(const time_plot& plot) {
  const double bottom = first_panel_top + panel_pitch * static_cast<double>(plot.panels.size() - 1) + panel_height;
  std::string svg = fmt::format(
      "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0}\" height=\"{1}\" viewBox=\"0 0 {0} {1}\" role=\"img\" "
      "font-family=\"sans-serif\" font-size=\"12\" fill=\"#222222\">\n<title>{2}</title>\n"
      "<rect width=\"{0}\" height=\"{1}\" fill=\"white\"/>\n",
      plot_width, bottom + 48, plot.title);
  svg += svg_text(plot_left, 24, plot.title, "font-size=\"15\" font-weight=\"bold\"");
  for (const auto& period : plot.periods)
    svg += svg_text(x_of(plot, period.from_seconds), first_panel_top - 28, period.name, "fill=\"#8a6a00\"");
  double top = first_panel_top;
  for (const auto& panel : plot.panels) {
    svg += draw_panel(plot, panel, top);
    top += panel_pitch;
  }
  return svg + draw_time_axis(plot, bottom) + "</svg>\n";
}

}  // namespace hive::bench
