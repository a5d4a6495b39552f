#pragma once

#include <string_view>

namespace hive::gateway {

// page.html, page.css and page.js, put into the program by the build.
extern const std::string_view page_html;
extern const std::string_view page_css;
extern const std::string_view page_js;

}  // namespace hive::gateway
