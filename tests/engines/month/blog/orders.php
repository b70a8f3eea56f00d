<?php
// Answers as the kiosk does: POST publishes a post with an upload, and GET checks all of them.
require __DIR__ . '/wp-load.php';
$uploads = wp_upload_dir()['basedir'];
if (isset($_POST['key'])) {
    $key = $_POST['key'];
    $is_stored = file_put_contents("$uploads/$key", str_repeat($key, 1000))
        && wp_insert_post(['post_title' => $key, 'post_excerpt' => 'order', 'post_status' => 'publish']);
    http_response_code($is_stored ? 200 : 500);
    exit;
}
$keys = $wpdb->get_col("select post_title from wp_posts where post_excerpt = 'order'");
$damage = array_filter($keys, fn($key) => @file_get_contents("$uploads/$key") !== str_repeat($key, 1000));
$tables = array_diff($wpdb->get_col('check table wp_posts, wp_options', 3), ['OK']);
echo json_encode(['keys' => $keys, 'damage' => [...$damage, ...$tables]]);
