scenario: a stack with copies survives the loss of its host
version: 1
about: >
  The volumes of a blog are copied to a second host every ten seconds. Their host loses power. Half a minute later,
  the blog continues with the copy, and has only lost the writes since the last round.
cluster: {hosts: 3}
always: [raft]
steps:
  - deploy:
      stack: blog
      x-raftyard: {copies: 2}
      services:
        db: {image: mariadb, volumes: ['db:/var/lib/mysql']}
        web: {image: wordpress, volumes: ['files:/var/www/html']}
      volumes: {db: {}, files: {}}
  - wait: 15s
  - lose: node_0
  - expect: not served('blog_db')
  - eventually: served('blog_db') and served('blog_web')
    within: 45s
  - expect: lost() > 0 and lost() < 15
